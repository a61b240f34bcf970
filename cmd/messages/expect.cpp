// `cmq expect` asserts that messages arrive, or do not.
#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <map>
#include <sstream>

#include "cli/attributes.h"
#include "cli/description.h"
#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cli/print.h"
#include "cmd/commands.h"
#include "cmd/messages/flow_report.h"
#include "cmd/messages/junit.h"
#include "cmd/server/service_log.h"
#include "config/files.h"
#include "config/lookalikes.h"
#include "config/variables.h"
#include "config/yaml.h"
#include "expect/expectation.h"
#include "expect/expecting.h"
#include "flow/process/child.h"
#include "launch/ready_file.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;
using expect::Expectation;
using std::chrono::milliseconds;

constexpr milliseconds pipe_poll{50};  // between two attempts to write to a pipe

using Assign = std::function<Status(Expectation&, const std::string&)>;

Status take_condition(Expectation& expectation, const std::string& text) {
    expectation.conditions.push_back(CMQ_TRY(expect::Condition::parse(text)));
    return {};
}

Status refuse_wildcard(const std::string& pointer) {
    if (!expect::has_wildcard(pointer)) return {};
    return fail(Code::invalid, in_quotes(pointer) +
                                   " has a *, which stands for several values; name one value of "
                                   "each message, as in /items/0/id");
}

Status take_pointer(std::string Expectation::*member, Expectation& expectation,
                    const std::string& text) {
    if (!text.starts_with('/') || !expect::is_pointer(text))
        return fail(Code::invalid,
                    in_quotes(text) + " is not a JSON pointer; the value \"seq\" is /seq");
    CMQ_TRY(refuse_wildcard(text));
    expectation.*member = text;
    return {};
}

Status take_unique(Expectation& expectation, const std::string& text) {
    if (text != "body" && (!text.starts_with('/') || !expect::is_pointer(text)))
        return fail(Code::invalid,
                    in_quotes(text) + " is neither a JSON pointer, such as /id, nor the word body");
    CMQ_TRY(refuse_wildcard(text));
    expectation.unique_by = text;
    return {};
}

Status take_check(Expectation& expectation, const std::string& text) {
    if (trimmed(text).empty()) return fail(Code::invalid, "the command is empty");
    if (text.find('\0') != std::string::npos)
        return fail(Code::invalid, "a command cannot contain a NUL byte");
    expectation.check = text;
    return {};
}

Status take_period(std::optional<milliseconds>& period, const std::string& text) {
    CMQ_TRY(parse_value(text, period));
    if (period >= milliseconds{1} && period <= std::chrono::hours{1}) return {};
    return fail(Code::invalid, text + " is not from 1ms to 1h");
}

Status take_within(Expectation& expectation, const std::string& text) {
    expectation.has_within = true;
    return parse_value(text, expectation.within);
}

Status take_advance(Expectation& expectation, const std::string& text) {
    CMQ_TRY(parse_value(text, expectation.advance));
    if (broker::clock_move.holds(expectation.advance.count())) return {};
    return fail(Code::invalid, text + " is more than 366d");
}

template <class Value>
Assign to(Value Expectation::*member) {
    return [member](Expectation& expectation, const std::string& text) {
        return parse_value(text, expectation.*member);
    };
}
Assign to(bool Expectation::*member) {
    return [member](Expectation& expectation, const std::string& text) -> Status {
        expectation.*member = CMQ_TRY(config::parse_truth(text));
        return {};
    };
}
Assign to_pointer(std::string Expectation::*member) {
    return std::bind_front(take_pointer, member);
}

/// What a file may say of an expectation: the names of the options, with _.
const std::map<std::string, Assign>& fields() {
    static const std::map<std::string, Assign> all{
        {"name", to(&Expectation::name)},
        {"queue", to(&Expectation::queue)},
        {"topic", to(&Expectation::topic)},
        {"tag", to(&Expectation::tags)},
        {"binding_key", to(&Expectation::bindings)},
        {"count", to(&Expectation::count)},
        {"exactly", to(&Expectation::exactly)},
        {"match", take_condition},
        {"order_by", to_pointer(&Expectation::order_by)},
        {"order_per", to_pointer(&Expectation::order_per)},
        {"unique_by", take_unique},
        {"check", take_check},
        {"ends_empty", to(&Expectation::ends_empty)},
        {"none", to(&Expectation::is_none)},
        {"no_extra", to(&Expectation::no_extra)},
        {"advance", take_advance},
        {"within", take_within},
        {"settle", to(&Expectation::settle)}};
    return all;
}

Status take_expectation_field(Expectation& expectation, const std::string& name,
                              const config::Yaml& value) {
    if (name == "check" && value.spelling.follows_exclamation_mark)
        return fail(Code::invalid,
                    "YAML drops the !, so the command is not negated; put quotes around both");
    if (name != "match" || value.spelling.style != config::Spelling::Style::block)
        return fields().at(name)(expectation, value.line());
    expectation.conditions.push_back(CMQ_TRY(expect::Condition::parse_block(value.text)));
    return {};
}

/// Also turns `exactly: 0` into `none`, and gives `ends_empty` the count 0 if nothing else is
/// expected.
Status check_place(Expectation& expectation) {
    if (expectation.queue.empty() == expectation.topic.empty())
        return fail(Code::invalid, "one queue is needed, or one topic");
    if (expectation.topic.empty() && !(expectation.tags.empty() && expectation.bindings.empty()))
        return fail(Code::invalid, "tags and binding keys apply only to a topic");
    if (expectation.exactly && expectation.count)
        return fail(Code::invalid, "count is a minimum, and cannot be combined with exactly");
    if (expectation.is_none && (expectation.count || expectation.exactly))
        return fail(Code::invalid, "none and a count cannot both be expected");
    if (expectation.count == 0 && !expectation.no_extra && !expectation.is_none)
        return fail(Code::invalid,
                    "a minimum of 0 is always met; to require that no message arrives, "
                    "use --none, or none: true in a file");
    if (expectation.is_none && !expectation.unique_by.empty())
        return fail(Code::invalid, "none and unique values cannot both be expected");
    if (expectation.is_none && !expectation.order_by.empty())
        return fail(Code::invalid, "none and an order cannot both be expected");
    if (expectation.has_check() && expectation.wanted() == 0)
        return fail(Code::invalid,
                    "a check needs messages, so it cannot be combined with none or a count of 0");
    if (!expectation.order_per.empty() && expectation.order_by.empty())
        return fail(Code::invalid, "--order-per needs --order-by, or order_by in a file");
    if (!expectation.order_per.empty() && expectation.order_per == expectation.order_by)
        return fail(Code::invalid, "--order-per and --order-by must name different fields");
    // With `no_extra`, other messages are forbidden, too, which `none` cannot say.
    if (expectation.exactly == 0 && expectation.no_extra) expectation.count = 0;
    if (expectation.exactly == 0 && !expectation.no_extra) expectation.is_none = true;
    if (!expectation.ends_empty) return {};
    if (!expectation.topic.empty()) return fail(Code::invalid, "only a queue can end empty");
    if (!expectation.count && !expectation.needs_all() && expectation.conditions.empty() &&
        expectation.order_by.empty() && expectation.unique_by.empty())
        expectation.count = 0;
    return {};
}

/// Calls `take` with each key of `map` and its value, or each of its values if it may have a list.
Status read_keys(const config::Yaml& map, const Words& known, const std::string& file,
                 const std::function<Status(const std::string&, const config::Yaml&)>& take) {
    const auto wrong = [&file](config::Place place, const std::string& what) {
        return tl::unexpected(config::wrong_at(file, place, what));
    };
    if (map.kind != config::Yaml::Kind::map) return wrong(map.place, "a map is expected");
    for (std::size_t at = 0; at < map.keys.size(); ++at) {
        const auto& [name, place] = map.keys[at];
        if (std::ranges::find(known, name) == known.end()) {
            const auto meant = nearest(name, known);
            return wrong(place, in_quotes(name) + " is not a known key" +
                                    (meant ? ", did you mean " + in_quotes(*meant) : ""));
        }
        if (name == "expect") continue;  // The caller reads its maps.
        const auto& value = map.items[at];
        const bool may_be_list =
            name == "match" || name == "tag" || name == "binding_key" || name == "ignore";
        const bool is_list = may_be_list && value.kind == config::Yaml::Kind::list;
        for (const auto& one : is_list ? value.items : std::vector{value}) {
            if (one.kind != config::Yaml::Kind::scalar)
                return wrong(one.place, name + " needs one value");
            if (const auto taken = take(name, one); !taken)
                return wrong(one.place, name + ": " + taken.error().message);
        }
    }
    return {};
}

Result<Expectation> read_expectation(const config::Yaml& map, const std::string& file) {
    Words known;
    for (const auto& one : fields()) known.push_back(one.first);
    Expectation expectation;
    CMQ_TRY(read_keys(map, known, file,
                      std::bind_front(take_expectation_field, std::ref(expectation))));
    if (const auto checked = check_place(expectation); !checked)
        return tl::unexpected(config::wrong_at(file, map.place, checked.error().message));
    return expectation;
}

/// Adds a setting of the file to those of the command line, which take precedence.
Status take_strictness(testing::Settings& strictness, const std::string& name,
                       const config::Yaml& value) {
    if (name == "ignore") return parse_value(value.line(), strictness.ignored);
    if (name == "strict" || name == "fail_on_warning") {
        const bool is_on = CMQ_TRY(config::parse_truth(value.line()));
        if (name == "strict")
            strictness.is_strict |= is_on;
        else if (!strictness.fails_on_warning)
            strictness.fails_on_warning = is_on;
        return {};
    }
    auto& period = name == "lease_grace" ? strictness.lease_grace : strictness.quiet_period;
    std::optional<milliseconds> overridden;
    return take_period(period ? overridden : period, value.line());
}

/// Reads a list of expectations, or a map with settings and that list.
Result<std::vector<Expectation>> read_expectations(const fs::path& file, const Pairs& variables,
                                                   testing::Settings& strictness,
                                                   std::ostream& err) {
    const auto name = file.string();
    const auto text = CMQ_TRY(config::read_text(file));
    auto root = CMQ_TRY(config::parse_yaml(text, name));
    const config::VariableValues values(variables.rbegin(), variables.rend());  // the last counts
    root = CMQ_TRY(config::with_variables(std::move(root), values, name, err));
    const auto* list = &root;
    for (std::size_t at = 0; at < root.keys.size(); ++at)
        if (const auto& [key, place] = root.keys[at]; key == "expect") list = &root.items[at];
    if (list->kind != config::Yaml::Kind::list || list->items.empty())
        return tl::unexpected(config::wrong_at(
            name, list->place, "a list is needed: - queue: orders (alone, or under expect:)"));
    CMQ_TRY(config::check_lookalikes(root, name));
    if (list != &root)
        CMQ_TRY(read_keys(
            root, {"expect", "strict", "fail_on_warning", "ignore", "quiet_period", "lease_grace"},
            name, std::bind_front(take_strictness, std::ref(strictness))));
    std::vector<Expectation> all;
    for (const auto& item : list->items) all.push_back(CMQ_TRY(read_expectation(item, name)));
    return all;
}

/// Runs the program to its end, and reads the watches meanwhile so that their buffers stay small.
/// errors  io: it failed; timed_out: it was stopped by --timeout or a signal.
Status run_watched(const Context& context, const Interrupt& interrupt, const Words& program,
                   Expecting& expecting) {
    constexpr milliseconds between_polls{50};
    const auto deadline = CMQ_TRY(context.client_options()).deadline;
    const auto child =
        CMQ_TRY(start_child({.words = program, .shares_input = true, .has_watchdog = true}));
    while (!interrupt.happened() && (!deadline || std::chrono::steady_clock::now() < *deadline)) {
        const auto end = child->wait_until(SystemClock().steady() + between_polls);
        if (end && end->is_good()) return {};
        if (end) return fail(Code::io, program[0] + ' ' + end->text());
        expecting.poll();
    }
    child->stop();
    return fail(Code::timed_out, program[0] + " did not exit within --timeout, and was stopped");
}

/// Returns the last lines of the services of a `cmq with` that this command runs under.
std::string output_of_services() {
    const char* directory = std::getenv("CMQ_WITH");
    return directory ? read_service_logs(directory) : "";
}

struct Expect final : Command {
    Expect() : Command("expect", "Assert that messages arrive, or that none do") {}
    Expectation given;
    std::vector<std::string> conditions, program;
    bool consumes = false, fails_on_warning = false, passes_on_warning = false;
    testing::Settings strictness;
    Pairs variables;
    fs::path file, ready_file, junit;

    static void describe_headings(Arguments& arguments) {
        arguments.heading("Expected messages", {"--count", "--exactly", "--match", "--check",
                                                "--none", "--no-extra", "--consume"});
        arguments.heading("Order and duplicates", {"--order-by", "--order-per", "--unique-by"});
        arguments.heading("Topics", {"--topic", "--tag", "--binding-key"});
        arguments.heading("Time", {"--within", "--settle", "--advance", "--ignore"});
        arguments.heading("Strict mode",
                          {"--strict", "--ends-empty", "--quiet-period", "--lease-grace"});
        arguments.heading("Warnings", {"--fail-on-warning", "--no-fail-on-warning"});
        arguments.heading("Files", {"--file", "--var", "--ready-file", "--junit"});
    }

    static void describe_purpose(Arguments& arguments) {
        arguments.about(
            "Watches the queue until the expected messages have arrived. It sees the undeleted "
            "messages present at the start and all that arrive later, even if a consumer deletes "
            "them immediately. The queue is not changed unless --consume is given. If the "
            "expectation is not met, it reports what arrived instead and exits with 11. If "
            "messages were missed, it exits with 12; see cmq-testing(7).");
        arguments.about(
            "On a development broker, --exactly, --none, --no-extra and --check then wait until "
            "the broker is idle, and fail if it is still busy after another --within.");
        arguments.about(
            "The shell command of --check runs once, after all watching. It gets every matching "
            "message on its standard input, in the format of cmq export, and must read from it and "
            "exit with 0. Where there is no wait for an idle broker, --check needs --settle.");
        arguments.about(
            "With --topic, the command watches messages published from now on. A program after -- "
            "runs once watching has started, and --within counts from its exit; if the program "
            "fails, the exit status is 1. A script can wait for --ready-file instead, which may be "
            "a named pipe.");
        arguments.about(
            "A condition compares a value in a JSON body, selected by a JSON pointer ('/type == "
            "\"paid\"', '/total != 0'), or the whole body ('== hello'). The ~ operator searches "
            "for a regular expression ('/name ~ ^A', '~ ^order'). After a pointer, a pattern in "
            "double quotes is read as a JSON string. A message that lacks the value matches no "
            "comparison. With the != operator, such a message still makes --none fail.");
        arguments.about(
            "In a pointer, * stands for any element or member: '/items/*/qty < 0' holds if one "
            "item has a negative quantity. If messages arrive, and none has the pointer of a "
            "condition of --none, the command warns.");
        arguments.about(
            "The operators <, <=, > and >= compare two numbers or two texts ('/total > 100'); a "
            "value of another type does not match, but makes --none fail. '/coupon exists' and "
            "'/coupon missing' test for presence. In place of a pointer, attributes.NAME selects a "
            "message attribute ('attributes.zone == \"eu\"'), and dead_letter_from, "
            "dead_letter_reason or dead_letter_attempts selects the history of a dead letter.");
    }

    /// Describes the options that compare messages with each other.
    void describe_comparisons(Arguments& arguments) {
        arguments
            .option("--order-by", given.order_by,
                    "require messages to arrive in the order of this value")
            .placeholder("/POINTER")
            .assign = std::bind_front(take_pointer, &Expectation::order_by, std::ref(given));
        arguments
            .option(
                "--order-per", given.order_per,
                "apply --order-by only among messages that share this value, as in a FIFO group")
            .placeholder("/POINTER")
            .assign = std::bind_front(take_pointer, &Expectation::order_per, std::ref(given));
        arguments
            .option(
                "--unique-by", given.unique_by,
                "require this value to be different in every message; `body` compares whole bodies")
            .placeholder("/POINTER")
            .assign = [this](const std::string& text) { return take_unique(given, text); };
    }

    void describe(Arguments& arguments) override {
        describe_purpose(arguments);
        arguments.optional("queue", given.queue, "queue name").offers(Offer::queue);
        arguments.words_behind("program", program, "program to run, and its arguments");
        arguments.option("--topic", given.topic, "watch this topic instead of a queue");
        describe_filter(arguments, given.tags, given.bindings);
        arguments.option("--count", given.count, "minimum number of messages (default: 1)");
        arguments.option("--exactly", given.exactly,
                         "exact number of matching messages; other messages may arrive, too");
        arguments
            .option("--match", conditions,
                    "count only matching messages; repeat to require several conditions")
            .placeholder("CONDITION");
        arguments
            .option("--check", given.check,
                    "require that this shell command accepts the matching messages")
            .placeholder("COMMAND")
            .assign = std::bind_front(take_check, std::ref(given));
        describe_comparisons(arguments);
        arguments.flag("--no-extra", given.no_extra,
                       "require exactly --count matching messages and no others");
        arguments.flag("--none", given.is_none,
                       "require that no matching message arrives during --within");
        arguments.option("--within", given.within, "how long to wait").assign =
            std::bind_front(take_within, std::ref(given));
        arguments
            .option("--advance", given.advance,
                    "advance a development broker's clock by up to this long (at most 366d), "
                    "stopping at each event that is due")
            .assign = [this](const std::string& text) { return take_advance(given, text); };
        arguments.option("--settle", given.settle, "require the expectation to hold for this long");
        describe_strictness(arguments);
        arguments.flag(
            "--consume", consumes,
            "delete the expected messages once the expectation is met; other messages are kept");
        describe_warnings(arguments);
        arguments
            .option("--file", file,
                    "read a list of expectations from this YAML file; each names a `queue` or a "
                    "`topic`; see cmq-file-formats(5)")
            .offers(Offer::file);
        describe_variables(arguments, variables).help =
            "replace ${NAME} in --file by VALUE; repeatable";
        arguments
            .option("--ready-file", ready_file,
                    "write a line to this file once watching has started")
            .offers(Offer::file);
        arguments
            .option("--junit", junit,
                    "write a JUnit XML report to this file, creating its directory")
            .offers(Offer::file);
        arguments.connects_to_namespace();
        describe_headings(arguments);
        describe_examples(arguments);
    }

    static void describe_examples(Arguments& arguments) {
        arguments.example("cmq expect orders --count 2 --within 5s",
                          "expect two messages within 5 seconds");
        arguments.example("cmq expect orders --match '/type == \"paid\"' --none --within 1s",
                          "expect no paid order for one second");
        arguments.example("cmq expect orders --match '== hi' --exactly 1 -- cmq send orders hi",
                          "run a program, and expect its message once");
        arguments.example("cmq expect --topic news --none --within 1s",
                          "expect nothing to be published for one second");
    }

    Status run(Context& context) override {
        CMQ_TRY(check_junit(junit, file));
        CMQ_TRY(begin_junit(junit));
        auto done = run_expectations(context);
        if (!done) explain_unfinished_junit(junit, done.error().message, output_of_services());
        return done;
    }

    Status run_expectations(Context& context) {
        if (fails_on_warning && passes_on_warning)
            return fail(Code::invalid,
                        "give only one of --fail-on-warning and --no-fail-on-warning");
        if (fails_on_warning || passes_on_warning) strictness.fails_on_warning = fails_on_warning;
        Warnings warnings(context.err);
        const auto all = CMQ_TRY(expectations(warnings));
        CMQ_TRY(check_strictness(all));
        // The file of an earlier run would mislead programs that wait for this one.
        std::error_code none;
        if (fs::is_regular_file(ready_file, none))
            CMQ_TRY(store::system_files()->remove(ready_file));
        auto client = CMQ_TRY(context.connect());
        const bool has_children = !program.empty() || has_checks(all);
        const Interrupt interrupt([&client] { client.cancel(); }, -1,
                                  has_children ? kill_children : std::function<void()>());
        Expecting expecting(client, interrupt, context.err, warnings, all,
                            consumes ? Expecting::Mode::consume : Expecting::Mode::observe,
                            strictness);
        auto done = expecting.require_settling();
        if (done) done = check(context, client, interrupt, all, expecting, warnings);
        if (const auto closed = expecting.close(); done && !closed)
            context.err << "cmq: " << closed.error().message << '\n';
        return done;
    }

private:
    using Results = std::vector<Result<expect::Outcome>>;

    void describe_warnings(Arguments& arguments) {
        arguments.flag("--fail-on-warning", fails_on_warning,
                       "treat every warning as a failed expectation (the default with --strict)");
        arguments.flag("--no-fail-on-warning", passes_on_warning, "only print warnings");
    }

    Status check_strictness(const std::vector<Expectation>& all) const {
        if (strictness.is_strict) return {};
        if (strictness.quiet_period || strictness.lease_grace ||
            std::ranges::any_of(all, &Expectation::ends_empty))
            return fail(Code::invalid,
                        "--ends-empty, --quiet-period and --lease-grace, and their keys in a file, "
                        "need --strict");
        if (strictness.ignored.empty() || std::ranges::any_of(all, &Expectation::awaits_idle))
            return {};
        return fail(Code::invalid,
                    "--ignore and its key in a file need --strict, or else --exactly, --none, "
                    "--no-extra or --check with a --within above 0s and no --advance");
    }

    void describe_strictness(Arguments& arguments) {
        arguments.flag("--strict", strictness.is_strict,
                       "freeze a development broker's clock, check the expectations at the end, "
                       "and fail if a message is dropped, refused or left over");
        arguments.flag("--ends-empty", given.ends_empty,
                       "with --strict, require that the queue is empty at the end");
        arguments
            .option("--ignore", strictness.ignored,
                    "do not wait for this queue to be idle; with --strict, instead allow drops, "
                    "refusals and leftovers in it; repeatable")
            .placeholder("QUEUE")
            .offers(Offer::queue);
        arguments
            .option("--quiet-period", strictness.quiet_period,
                    "with --strict, end once the broker has been idle for this long (default: 1s)")
            .assign = std::bind_front(take_period, std::ref(strictness.quiet_period));
        arguments
            .option("--lease-grace", strictness.lease_grace,
                    "with --strict, let the clock skip a visibility timeout once its consumer "
                    "has been inactive for this long (default: 3s)")
            .assign = std::bind_front(take_period, std::ref(strictness.lease_grace));
    }

    Result<std::vector<Expectation>> expectations(Warnings& warnings) {
        std::ostringstream lines;
        auto all = expectations(lines);
        warnings.add_lines(lines.str());
        return all;
    }

    Result<std::vector<Expectation>> expectations(std::ostream& err) {
        for (const auto& text : conditions) CMQ_TRY(take_condition(given, text));
        if (file.empty()) {
            if (!variables.empty()) return fail(Code::invalid, "--var needs --file");
            if (given.queue.empty() && given.topic.empty() && program.size() == 1 &&
                broker::is_queue_name(program[0]))
                given.queue = std::exchange(program, {})[0];  // `cmq expect -- QUEUE`
            if (given.queue.empty() && given.topic.empty())
                return fail(Code::invalid,
                            "give QUEUE, --topic, or --file with several expectations");
            CMQ_TRY(check_place(given));
            if (consumes && !given.topic.empty())
                return fail(
                    Code::invalid,
                    "--consume is for a queue; watching a topic leaves no messages to delete");
            return std::vector{given};
        }
        if (says_something())
            return fail(
                Code::invalid,
                "with --file, write what is expected into the file: the only other options allowed "
                "are --consume, --ready-file, --junit, --var, --ignore, --[no-]fail-on-warning, "
                "and "
                "--strict with its settings");
        return read_expectations(file, variables, strictness, err);
    }

    bool says_something() const {
        const Expectation usual;
        return !given.queue.empty() || !given.topic.empty() || !given.tags.empty() ||
               !given.bindings.empty() || given.count || given.exactly || !conditions.empty() ||
               !given.order_by.empty() || !given.order_per.empty() || given.is_none ||
               given.no_extra || given.within != usual.within || given.settle != usual.settle ||
               given.advance != usual.advance || !given.unique_by.empty() || given.ends_empty ||
               given.has_check();
    }

    static bool has_checks(const std::vector<Expectation>& all) {
        return std::ranges::any_of(all, &Expectation::has_check);
    }

    /// Nothing is "ok" before the commands of --check have run, and --consume has deleted.
    Status check(Context& context, client::Client& client, const Interrupt& interrupt,
                 const std::vector<Expectation>& all, Expecting& expecting,
                 Warnings& warnings) const {
        std::optional<FlowReport> flow;
        if (expecting.watches_any()) flow.emplace(client, all);
        Status done;
        if (!ready_file.empty() && expecting.watches_any())
            done = tell_ready(context, interrupt, all, expecting);
        std::vector<expect::Outcome> outcomes;
        Status ran;
        if (done && !program.empty() && expecting.watches_any())
            ran = run_watched(context, interrupt, program, expecting);
        if (!ran && !interrupt.wait_for({}))
            outcomes.push_back(
                told(context, "run " + printable(program[0]), tl::unexpected(ran.error())));
        Results results;
        const auto tell_results = [&, first = outcomes.size()] {
            for (auto at = outcomes.size() - first; at < results.size(); ++at)
                outcomes.push_back(told(context, testing::name_of(all[at]), results[at]));
        };
        while (done && results.size() < all.size()) {
            auto result = expecting.check(results.size());
            if (interrupt.happened()) break;
            if (!result && is_silence(result.error().code)) {  // the others would fail, too
                done = tl::unexpected(result.error());
                break;
            }
            results.push_back(std::move(result));
            if (!consumes && !has_checks(all)) tell_results();
        }
        auto rest = expecting.check_rest();
        if (rest && flow && !interrupt.happened()) {
            const auto losses = flow->warnings(strictness.ignored);
            for (const auto& text : losses) warnings.add(text);
            if (!losses.empty() && rest->failure.empty()) rest.reset();  // "ok" would be untrue.
        }
        if (done && !interrupt.happened())
            for (const auto& doubt : expecting.doubts()) warnings.add(doubt);
        CMQ_TRY(run_checks(context, interrupt, all, expecting, results));
        const auto warned = failure_of(warnings);
        const bool is_sound = done && ran && (!rest || rest->failure.empty()) && !warned;
        if (consumes && is_sound && !interrupt.happened()) delete_expected(expecting, results);
        if (interrupt.happened()) {
            context.status = exit_code::interrupted;
            return {};
        }
        tell_results();
        if (!done)
            outcomes.push_back(
                {testing::name_of(all[results.size()]), done.error().message, {}, true});
        if (rest) outcomes.push_back(told(context, rest->name, *rest));
        if (warned) outcomes.push_back(told(context, warned->name, *warned));
        if (done && flow) flow->add_to(outcomes, context.err);
        CMQ_TRY(finish_junit(junit, outcomes, output_of_services()));
        return done;
    }

    std::optional<expect::Outcome> failure_of(const Warnings& warnings) const {
        auto failed = strictness.is_warning_fatal() ? warnings.as_failure() : std::nullopt;
        if (failed && !strictness.fails_on_warning)
            failed->failure += "\n     to accept warnings in strict mode, add --no-fail-on-warning";
        return failed;
    }

    /// Runs the command of each expectation that is met in all other respects.
    static Status run_checks(const Context& context, const Interrupt& interrupt,
                             const std::vector<Expectation>& all, Expecting& expecting,
                             Results& results) {
        for (std::size_t at = 0; at < results.size() && !interrupt.happened(); ++at) {
            if (!all[at].has_check() || !results[at] || !results[at]->failure.empty()) continue;
            const auto deadline = CMQ_TRY(context.client_options()).deadline;
            results[at] = expecting.run_check(at, *results[at], deadline);
        }
        return {};
    }

    /// Deletes nothing unless all expectations are met.
    static void delete_expected(Expecting& expecting, Results& results) {
        const auto is_met = [](const auto& result) { return result && result->failure.empty(); };
        if (!std::ranges::all_of(results, is_met)) return;
        for (std::size_t at = 0; at < results.size(); ++at)
            if (const auto deleted = expecting.consume(at); !deleted)
                results[at] = tl::unexpected(deleted.error());
    }

    /// Gives up if nobody reads a named pipe in time: then nobody would publish, either.
    Status tell_ready(const Context& context, const Interrupt& interrupt,
                      const std::vector<Expectation>& all, Expecting& expecting) const {
        using Clock = std::chrono::steady_clock;
        const auto end = CMQ_TRY(context.client_options()).deadline;
        const auto longest = std::ranges::max(all, {}, &Expectation::within).within;
        const auto latest =
            std::min(end.value_or(Clock::time_point::max()), Clock::now() + longest);
        bool is_late = false;
        CMQ_TRY(write_for_waiting(*store::system_files(), ready_file, "ready\n", [&] {
            expecting.poll();
            is_late = Clock::now() >= latest;
            return !is_late && !interrupt.wait_for(pipe_poll);
        }));
        if (!is_late) return {};
        return fail(Code::timed_out, "--ready-file: nobody reads " + ready_file.string());
    }

    /// Prints an outcome. An error decides on the exit status, even if others are not met.
    static expect::Outcome told(Context& context, const std::string& title,
                                Result<expect::Outcome> outcome) {
        if (!outcome) {
            context.err << "cmq: " << printable(outcome.error().message) << '\n';
            context.status = exit_status(outcome.error().code);
            return {title, outcome.error().message, {}, true};
        }
        const bool is_met = outcome->failure.empty();
        if (!is_met && context.status == exit_code::done) context.status = exit_code::unmet;
        if (is_met)
            context.out << "ok: " << (outcome->success.empty() ? outcome->name : outcome->success)
                        << '\n';
        else
            context.err << tinted(Tint::red, "cmq:", context.color_for(context.reader_of_err()))
                        << ' ' << outcome->failure << '\n';
        return *std::move(outcome);
    }
};

}  // namespace

MadeCommand make_expect() { return std::make_unique<Expect>(); }

}  // namespace cmq::cmd
