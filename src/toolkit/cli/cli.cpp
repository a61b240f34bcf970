#include "cli/cli.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <set>
#include <system_error>

#include "api/errors.h"
#include "base/text.h"
#include "cli/arguments.h"
#include "cli/errors.h"
#include "cli/help.h"
#include "cli/hints.h"
#include "cli/screen.h"
#include "cli/temporary_broker.h"
#include "cli/text.h"
#include "client/discovery.h"
#include "client/endpoint.h"
#include "config/contexts.h"
#include "config/invitation.h"
#include "config/variables.h"
#include "net/addresses.h"

namespace cmq::cmd {
namespace {

bool wants_help(const Words& words) {
    const auto end = std::find(words.begin(), words.end(), "--");
    return std::any_of(words.begin(), end,
                       [](const auto& word) { return word == "--help" || word == "-h"; });
}

/// Options for the broker and the output are also allowed before the command.
Arguments before_command() {
    Arguments general;
    general.connects_to_namespace();
    general.output({}, {});
    general.general();
    return general;
}

const Argument* find_option(const Arguments& arguments, const std::string& word) {
    const auto name = word.substr(0, word.find('='));
    for (const auto& argument : arguments.all())
        if (argument.name == name || argument.letter == name || argument.other_letter == name)
            return &argument;
    return nullptr;
}

/// How many words the option `word` takes, with its value.
std::size_t words_of_option(const Arguments& general, const std::string& word) {
    const auto* option = find_option(general, word);
    const bool has_value = word.find('=') != std::string::npos;
    return option && option->kind == Argument::Kind::option && !has_value ? 2 : 1;
}

std::size_t words_before_command(const Words& words) {
    if (words.empty() || !words.front().starts_with('-')) return 0;
    const auto general = before_command();
    std::size_t at = 0;
    while (at < words.size() && words[at].starts_with('-'))
        at += words_of_option(general, words[at]);
    return std::min(at, words.size());
}

std::string no_option_named(const std::string& name) {
    return "there is no option " + in_quotes(name);
}

/// Returns the error for the first of `options` that is not allowed before a command, if any.
std::optional<Error> wrong_general_option(const Commands& commands, const Words& options) {
    const auto general = before_command();
    for (std::size_t at = 0; at < options.size(); at += words_of_option(general, options[at])) {
        if (find_option(general, options[at]) || options[at] == "--") continue;
        const auto name = options[at].substr(0, options[at].find('='));
        auto hint = hint_for_option("", general, name);
        if (hint.name.empty()) hint = hint_for_command(commands, {name});  // -v, --list
        return Error{Code::invalid, no_option_named(name) + hint.text() + "; see: cmq --help"};
    }
    return {};
}

struct Match {
    Command* command = nullptr;
    std::size_t words = 0;  // of its path
};

std::size_t count_words(const std::string& path) {
    return static_cast<std::size_t>(std::count(path.begin(), path.end(), ' ')) + 1;
}

Match find_command(const Commands& commands, const Words& words, std::size_t from) {
    Match best;
    const auto fits = [&](const std::string& path) {
        std::string typed;
        const auto count = count_words(path);
        if (path.empty() || from + count > words.size()) return false;
        for (std::size_t at = 0; at < count; ++at) typed += (at == 0 ? "" : " ") + words[from + at];
        return is_same_command(path, typed);
    };
    for (const auto& command : commands)
        for (const auto& path : {command->path, command->alias})
            if (fits(path) && count_words(path) > best.words)
                best = {command.get(), count_words(path)};
    return best;
}

bool is_group(const Commands& commands, const std::string& word) {
    return std::any_of(commands.begin(), commands.end(),
                       [&](const auto& command) { return command->path.starts_with(word + ' '); });
}

Error no_such_command(const Commands& commands, const Words& words, std::size_t from) {
    const auto start = words.begin() + static_cast<std::ptrdiff_t>(from);
    const auto hint = hint_for_command(commands, {start, words.end()});
    // The word may be the value of an unknown option, such as a password.
    if (const auto error = wrong_general_option(commands, {words.begin(), start});
        error && hint.name.empty())
        return *error;
    const auto group = is_group(commands, *start) ? *start + ' ' : "";
    const auto typed = group.empty() ? *start : group + words[from + 1];
    auto text = "there is no command " + in_quotes(typed) + hint.text();
    if (!hint.name.empty() || hint.note.empty())
        text += "; see: cmq " + (hint.name.empty() ? group : hint.name + ' ') + "--help";
    return {Code::invalid, text};
}

/// Adds a hint to an error about the words that follow a command. Some of them fail only when the
/// command runs: `delete queue NAME` is accepted, as deleting a message from the queue "queue".
Error with_hint(const Context& context, const Command& command, const Arguments& arguments,
                const Words& words, Error error) {
    if (error.code != Code::invalid && error.code != Code::not_found) return error;
    if (const auto meant = swapped_command(context.commands, command.path, words); !meant.empty()) {
        error.message += "; did you mean " + in_quotes(meant);
        return error;
    }
    for (std::size_t at = 0; at < words.size() && words[at] != "--";
         at += words_of_option(arguments, words[at])) {
        const auto& word = words[at];
        const auto name = word.substr(0, word.find('='));
        const auto* letter = find_option(arguments, word.substr(0, 2));  // the -j of -j4
        const bool is_unknown = error.cause == Error::Cause::unknown_option &&
                                word.starts_with('-') && !find_option(arguments, word) &&
                                (!letter || letter->kind != Argument::Kind::option);
        // rabbitmqadmin writes its options as NAME=VALUE.
        const bool is_pair = name != word && error.message.find(in_quotes(word)) != word.npos;
        if (!is_unknown && !is_pair) continue;
        const auto hint = hint_for_option(command.path, arguments, name).text();
        if (hint.empty()) break;
        // The hint replaces the parser's own, which is the nearest name.
        error.message = (is_unknown ? no_option_named(name) : error.message) + hint;
        break;
    }
    return error;
}

int report(const Context& context, const Error& error) {
    const auto color = context.color_for(context.reader_of_err());
    context.err << tinted(Tint::red, "cmq:", color) << ' ' << printable(error.message) << '\n';
    return exit_status(error.code);
}

/// Adds advice after a refused key, which may belong to another broker than the address or the id.
Error with_advice_on_key(const Context& context, Error error) {
    if (!api::is(error, api::Row::bad_signature) && !api::is(error, api::Row::malformed_id) &&
        !api::is(error, broker::Reason::key_refused))
        return error;
    std::set<config::Source> sources;
    if (const auto known = context.settings())
        for (const auto& setting : known->all())
            if (setting.name == config::setting::endpoint || setting.name.starts_with("secret_"))
                sources.insert(setting.source);
    const bool is_mixed = sources.size() > 1;
    error.message += is_mixed
                         ? "; the endpoint, secret id and secret key come from different places: "
                         : "; to see where the key comes from: ";
    error.message += "cmq config explain";
    return error;
}

/// A new broker is the last choice: it is empty, which looks as if the messages were lost.
std::string advice_on_start(const Context& context) {
    const auto options = context.unsigned_options().value_or(client::Options{});
    const auto first = options.endpoints.substr(0, options.endpoints.find(','));
    if (!is_on_this_machine(first)) return {};
    if (first.starts_with("tcp"))
        return "; the broker is not running, or its cmq.yaml does not set " +
               first.substr(0, first.find(':')) + "_port";
    if (first != options.endpoints) return "; to see how to start its nodes: cmq doctor";
    const auto again = context.how_to_restart(first, options.ca_file);
    return again ? "; to start it again: " + *again
                 : "; to start a new broker: cmq serve --dev --background";
}

/// Asks without the key, which may come from a pipe that can be read only once.
Error with_advice_on_leader(const Context& context, Error error) {
    auto options = context.unsigned_options().value_or(client::Options{});
    const bool is_hurried = context.timeout().value_or(std::nullopt).has_value();
    options.deadline =
        std::chrono::steady_clock::now() + std::chrono::milliseconds{is_hurried ? 200 : 3'000};
    auto client = client::Client::open(std::move(options));
    return client ? with_reason(*client, std::move(error)) : error;
}

/// Adds advice after a failed connection: the broker may not be running, or the address be wrong.
Error with_advice(const Context& context, Error error) {
    if (error.code == Code::unauthenticated) return with_advice_on_key(context, std::move(error));
    if (error.code == Code::unavailable) return with_advice_on_leader(context, std::move(error));
    if (error.code != Code::unreachable || error.cause == Error::Cause::none) return error;
    if (error.cause == Error::Cause::certificate) {
        error.message +=
            "; a different broker may be listening at this address; see: cmq context list";
    } else if (error.cause == Error::Cause::no_listener) {
        error.message += advice_on_start(context);
    }
    error.message += "; to see where the address comes from: cmq config explain";
    return error;
}

/// Without the option, a command that the error suggests would act on another namespace's queue.
Error with_namespace(const Context& context, Error error) {
    const auto option = context.namespace_option();
    if (!option.empty() && api::suggests_namespaced_command(error))
        error.message += " (with" + option + ')';
    return error;
}

/// words  those of the line, without the command's path.
int run_command(Command& command, const Words& words, Context& context) {
    auto arguments = describe(command);
    if (wants_help(words)) {
        context.out << help_text(command, arguments, context.color_for(context.reader_of_out()));
        const auto flushed = context.flush();
        return flushed ? exit_code::done : report(context, flushed.error());
    }
    if (const auto parsed = parse(arguments, words); !parsed) {
        const auto cause = with_hint(context, command, arguments, words, parsed.error()).message;
        return report(context, {Code::invalid, cause + "; see: cmq " + command.path + " --help"});
    }
    context.take(arguments);
    context.words = words;
    const auto ran = command.run(context);
    const auto flushed = context.flush();
    if (!ran) {
        const auto error =
            with_advice(context, with_retry_limit(context, with_namespace(context, ran.error())));
        return report(context, with_hint(context, command, arguments, words, error));
    }
    if (context.status != exit_code::done) return context.status;
    return flushed ? exit_code::done : report(context, flushed.error());
}

/// Requested help goes to standard output; after an incomplete command it goes to standard error.
/// group  the first word of the commands; empty: all commands.
int explain(const Context& context, const Words& words, const std::string& group) {
    const bool is_result = wants_help(words);
    const auto color =
        context.color_for(is_result ? context.reader_of_out() : context.reader_of_err());
    (is_result ? context.out : context.err)
        << (group.empty() ? overview(color) : group_help(context.commands, group, color));
    return is_result ? exit_code::done : exit_code::usage;
}

Error unknown_word(const config::Setting& wish, const std::string& what,
                   const std::vector<std::string>& words) {
    auto text = wish.origin + ": \"" + wish.value + "\" is not " + what;
    if (const auto meant = nearest(wish.value, words))
        return {Code::invalid, text + ", did you mean \"" + *meant + "\"?"};
    text += "; there are";
    for (const auto& word : words) text += ' ' + word + (word.ends_with('=') ? "TEXT" : "");
    return {Code::invalid, text};
}

constexpr auto worker_namespace_variable = "CMQ_WORKER_NAMESPACE";
constexpr auto worker_endpoint_variable = "CMQ_WORKER_ENDPOINT";
constexpr auto worker_key_variable = "CMQ_WORKER_SECRET_ID";

bool share_an_endpoint(const std::string& first, const std::string& second) {
    const auto these = client::parse_endpoints(first), those = client::parse_endpoints(second);
    const auto is_same = [](const auto& one, const auto& other) {
        return one.url() == other.url();
    };
    return these && those && std::ranges::find_first_of(*these, *those, is_same) != these->end();
}

/// Returns null unless the endpoint comes from an invitation, or a context with a file of nodes.
std::shared_ptr<client::Discovery> discovery_for(const config::Settings& settings) {
    const auto* endpoint = settings.find(config::setting::endpoint);
    if (endpoint == nullptr) return {};
    client::AdvertisedNodes known;
    if (endpoint->origin == config::invitation_origin)
        return std::make_shared<client::Discovery>(endpoint->value, known, nullptr);
    if (endpoint->source != config::Source::context) return {};
    const auto user_file = config::user_file(config::surroundings_of_process());
    if (!user_file) return {};
    const auto file = config::nodes_file(*user_file, settings.value(config::setting::context));
    const auto text = config::read_text(file);
    if (!text || !config::check_own(file)) return {};
    auto lines = split(*text, '\n');
    std::erase(lines, std::string_view());
    if (lines.size() >= 2 && lines[0] == endpoint->value)  // Otherwise the context was edited.
        known = {std::string(lines[1]), std::vector<std::string>(lines.begin() + 2, lines.end())};
    const auto save = [file, own = endpoint->value](const client::AdvertisedNodes& nodes) {
        auto all = own + '\n' + nodes.cluster + '\n';
        for (const auto& url : nodes.endpoints) all += url + '\n';
        // A home that cannot be written is no reason to fail a request that has succeeded.
        if (config::read_text(file) && config::check_not_of_sudo_caller(file))
            (void)config::write_private(file, all);
    };
    return std::make_shared<client::Discovery>(endpoint->value, known, save);
}

/// Reads the key again, unless it came from a pipe, or the settings now lead somewhere else.
Result<client::Signer> read_key_again(const GivenSettings& given, const config::Settings& before) {
    namespace setting = config::setting;
    const auto now = CMQ_TRY(config::Settings::resolve({given.rbegin(), given.rend()},
                                                       config::surroundings_of_process(),
                                                       config::ContextFrom::anywhere));
    const auto file = now.value(setting::secret_key_file);
    std::error_code ignored;  // Such a file is not regular.
    if (now.value(setting::endpoint) != before.value(setting::endpoint) ||
        now.value(setting::context) != before.value(setting::context) ||
        (!file.empty() && !std::filesystem::is_regular_file(file, ignored)))
        return fail(Code::invalid, "the key cannot be read again");
    auto key = CMQ_TRY(now.read_secret_key());
    return client::Signer{now.value(setting::secret_id), std::move(key)};
}

/// The parser's own error would quote the secret.
bool has_invitation(const Command& command, const Words& words) {
    return command.path == "context add" && std::ranges::any_of(words, [](std::string_view word) {
               if (word.starts_with("--invite=")) word.remove_prefix(word.find('=') + 1);
               return (word.starts_with(config::invitation_prefix) ||
                       config::decode_invitation(word)) &&
                      !config::check_context_name(word);
           });
}

/// Reads one line, byte by byte: the rest of the input belongs to the shell.
std::string read_answer(int in) {
    std::string answer;
    for (char letter = 0; ::read(in, &letter, 1) == 1 && letter != '\n';) answer += letter;
    return answer;
}

}  // namespace

Error with_retry_limit(const Context& context, Error error) {
    const bool may_be_cause =
        may_pass(error) || error.code == Code::partial || error.code == Code::exists;
    if (!may_be_cause || !context.notices()) return error;
    using Limit = client::RetryNotices::Limit;
    const auto reached = context.notices()->reached();
    const auto given = context.retry_for();
    if (reached == Limit::retries)
        error.message += given ? "; gave up after --retry-for " + config::format_duration(*given)
                               : "; to keep trying, use --retry-for";
    if (reached == Limit::timeout && given && error.code != Code::timed_out) {
        error.message += "; --timeout has passed";
        if (error.code != Code::partial && error.code != Code::unknown_outcome)
            error.code = Code::timed_out;
    }
    return error;
}

Arguments describe(Command& command) {
    Arguments arguments;
    command.describe(arguments);
    arguments.general();
    return arguments;
}

bool is_on_this_machine(const std::string& url) {
    const auto where = client::parse_endpoint(url);
    return where && (where->host == "localhost" || where->host == "::1" ||
                     (where->host.starts_with("127.") && net::is_private_host(where->host)));
}

bool is_same_command(const std::string& path, const std::string& typed) {
    const auto normalized = [](std::string text) {
        const auto begin = text.rfind(' ') + 1;                               // 0 for a single word
        const auto verb = text.substr(begin, text.find('-', begin) - begin);  // as in add-shard
        if (verb == "add") text.replace(begin, verb.size(), "create");
        if (verb == "remove") text.replace(begin, verb.size(), "delete");
        return text;
    };
    return normalized(path) == normalized(typed);
}

int run_command_line(const Commands& commands, const Words& words, std::ostream& out,
                     std::ostream& err, int in, HowToRestart how_to_restart) {
    Context context(out, err, in, commands);
    context.how_to_restart = how_to_restart;
    const auto before = words_before_command(words);
    if (const auto match = find_command(commands, words, before); match.command) {
        Words rest(words.begin(), words.begin() + static_cast<std::ptrdiff_t>(before));
        rest.insert(rest.end(), words.begin() + static_cast<std::ptrdiff_t>(before + match.words),
                    words.end());
        if (has_invitation(*match.command, rest))
            return report(context,
                          Error{Code::invalid,
                                "an invitation is a secret, and other users can see arguments; "
                                "give it on standard input: cmq context add NAME --invite < FILE"});
        return run_command(*match.command, rest, context);
    }
    if (before < words.size()) {
        const bool alone = before + 1 == words.size() || words[before + 1].starts_with('-');
        if (!is_group(commands, words[before]) || !alone)
            return report(context, no_such_command(commands, words, before));
        return explain(context, words, words[before]);
    }
    if (std::find(words.begin(), words.end(), "--version") != words.end()) {
        out << "cmq " << version() << '\n';
        return exit_code::done;
    }
    if (!words.empty() && !wants_help(words)) {
        const Error missing{Code::invalid, "a command is missing; see: cmq --help"};
        return report(context, wrong_general_option(commands, words).value_or(missing));
    }
    return explain(context, words, {});
}

void Context::take(const Arguments& arguments) {
    given_ = arguments.given();
    keys_ = arguments.keys();
    last_endpoints_ = std::make_shared<client::LastEndpoints>();
    if (find_option(arguments, "--retry-for")) {
        const std::string start =
            progress() == Progress::Where::terminal ? "\r\033[Kcmq: " : "cmq: ";
        notices_ = std::make_shared<client::RetryNotices>([&to = err, start](const auto& line) {
            const auto text = start + printable(line) + '\n';
            // Other threads may be using std::cerr, which is not synchronized.
            if (&to == &std::cerr) return void(std::fputs(text.c_str(), stderr));
            to << text;
        });
    }
    for (const auto& argument : arguments.all()) {
        if (argument.name == "--output") formats_ = argument.choices;
        if (argument.name == "--namespace" && argument.group == Argument::Group::connection)
            inherited_namespace_ = worker_namespace().value_or("");
    }
}

Context Context::of_context(const std::string& name) const {
    Context other(out, err, in, commands);
    other.given_ = {{std::string(config::setting::context), name}};
    other.notices_ = notices_;
    return other;
}

Result<config::Settings> Context::settings(config::ContextFrom from) const {
    std::map<std::string, std::string> flags;
    for (const auto& [name, value] : given_) flags[name] = value;
    const auto surroundings = config::surroundings_of_process();
    auto resolved = CMQ_TRY(config::Settings::resolve(flags, surroundings, from));
    for (const auto& setting : resolved.all()) {
        const bool is_project = setting.source == config::Source::project;
        if (!is_project && setting.source != config::Source::context) continue;
        if (setting.value.find('$') == std::string::npos) continue;
        const auto file =
            is_project ? std::filesystem::path(setting.origin.substr(0, setting.origin.rfind(':')))
                       : CMQ_TRY(config::user_file(surroundings));
        if (checked_files_.insert(file).second) config::warn_of_variables(file, err);
    }
    return resolved;
}

Result<client::Options> Context::unsigned_options() const {
    namespace setting = config::setting;
    const auto known = CMQ_TRY(settings());
    client::Options options;
    options.endpoints = known.value(setting::endpoint);
    if (options.endpoints.empty())
        return fail(
            Code::invalid,
            "no broker is configured: give --endpoint, set CMQ_ENDPOINT, or start one here: "
            "cmq serve --dev");
    options.ca_file = known.value(setting::ca_file);
    options.prefers_socket = true;
    options.check_broker = temporary_broker_check(options.endpoints);
    return options;
}

Result<std::optional<std::chrono::milliseconds>> Context::timeout() const {
    const auto known = CMQ_TRY(settings());
    const auto* wish = known.find(config::setting::timeout);
    if (!wish) return std::nullopt;
    auto duration = config::parse_duration(wish->value);
    if (!duration) return fail(Code::invalid, wish->origin + ": " + duration.error().message);
    return *duration;
}

Result<client::Options> Context::client_options() const {
    auto options = CMQ_TRY(unsigned_options());
    if (const auto limit = CMQ_TRY(timeout())) options.deadline = begun_ + *limit;
    const auto known = CMQ_TRY(settings());
    options.signer.secret_id = known.value(config::setting::secret_id);
    options.signer.secret_key = CMQ_TRY(known.read_secret_key());
    options.signer.space = given_namespace();
    options.discovery = discovery_for(known);
    options.last_endpoints = last_endpoints_;
    options.retry_for = retry_for();
    options.notices = notices_;
    // Only streams run for long, and other commands may put another key into these options.
    if (notices_)
        options.read_key = [given = given_, known] { return read_key_again(given, known); };
    options.on_clock_off = [&to = err](std::chrono::seconds behind) {
        to << "cmq: warning: the clock of this machine is "
           << config::format_duration(
                  std::chrono::round<std::chrono::minutes>(std::chrono::abs(behind)))
           << (behind.count() > 0 ? " behind" : " ahead of") << " the broker's\n";
    };
    return options;
}

std::optional<std::chrono::milliseconds> Context::retry_for() const {
    std::optional<std::chrono::milliseconds> limit;
    for (const auto& [name, value] : given_)
        if (name == "retry_for") limit = *parse_retry_limit(value);  // Parsing has checked it.
    return limit;
}

std::shared_ptr<client::Discovery> Context::discovery() const {
    const auto known = settings();  // Commands that need them report the error.
    return known ? discovery_for(*known) : nullptr;
}

Result<client::Client> Context::connect() const {
    return client::Client::open(CMQ_TRY(client_options()));
}

Result<Form> Context::form() const {
    CMQ_TRY(check_color());
    Form form;
    form.reader = reader_of_out();
    form.color = color_for(form.reader);
    const auto text = CMQ_TRY(form_text());
    form.format = format_of(text).value_or(usual_format());
    form.is_wide = form.reader != Reader::terminal || text == wide_table;
    if (!form.is_wide) form.width = Screen::size().columns;
    if (form.format == Format::pattern)
        form.pattern =
            CMQ_TRY(Template::parse(text.substr(name_of(Format::pattern).size()), keys_));
    return form;
}

Result<std::string> Context::form_text() const {
    const auto chosen = std::find_if(given_.begin(), given_.end(), [](const auto& pair) {
        return pair.first == config::setting::output;
    });
    if (chosen != given_.end()) return chosen->second;  // parsing has checked it
    const auto known = settings();  // errors are reported by commands that need them
    const auto* wish = known ? known->find(config::setting::output) : nullptr;
    if (!wish) return std::string(name_of(usual_format()));
    const auto format = format_of(wish->value);
    if (!format) return tl::unexpected(unknown_word(*wish, "an output format", format_names()));
    // A project file must not choose raw output for a terminal.
    const bool is_refused = *format == Format::raw && reader_of_out() == Reader::terminal &&
                            wish->source == config::Source::project;
    if (has(*format) && !is_refused) return wish->value;
    // The setting is for all commands, so each uses the nearest form that it has.
    const bool is_object = *format == Format::ndjson && has(Format::json);
    return std::string(name_of(is_object ? Format::json : usual_format()));
}

Format Context::usual_format() const {
    return reader_of_out() == Reader::terminal && has(Format::table) ? Format::table
                                                                     : Format::plain;
}

bool Context::has(Format format) const {
    return std::find(formats_.begin(), formats_.end(), name_of(format)) != formats_.end();
}

/// Ignores settings that cannot be read: commands that need them report the error.
Status Context::check_color() const {
    const auto known = settings();
    const auto* wish = known ? known->find(config::setting::color) : nullptr;
    if (!wish || is_color_wish(wish->value)) return {};
    return tl::unexpected(unknown_word(*wish, "a color", {"auto", "always", "never"}));
}

bool Context::has_given(std::string_view setting) const {
    return std::any_of(given_.begin(), given_.end(),
                       [setting](const auto& pair) { return pair.first == setting; });
}

std::string Context::given_namespace() const {
    auto space = inherited_namespace_;
    for (const auto& [name, value] : given_)
        if (name == "namespace") space = value;
    return space;
}

std::optional<std::string> Context::worker_namespace() const {
    const char* space = std::getenv(worker_namespace_variable);
    const char* endpoints = std::getenv(worker_endpoint_variable);
    const char* key = std::getenv(worker_key_variable);
    if (!space || !*space || !endpoints || !key) return {};
    const auto known = settings();  // Commands that need them report the error.
    if (!known || known->value(config::setting::secret_id) != key ||
        !share_an_endpoint(known->value(config::setting::endpoint), endpoints))
        return {};
    return space;
}

void Context::pass_namespace_to_jobs() const {
    const auto space = given_namespace();
    if (space.empty()) return;
    const auto known = settings();
    if (!known) return;  // The worker reports that when it connects.
    ::setenv(worker_namespace_variable, space.c_str(), 1);
    ::setenv(worker_endpoint_variable, known->value(config::setting::endpoint).c_str(), 1);
    ::setenv(worker_key_variable, known->value(config::setting::secret_id).c_str(), 1);
}

std::string Context::namespace_option() const {
    const auto space = given_namespace();
    return space.empty() ? space : " --namespace " + shell_word(space);
}

Reader Context::reader_of_out() const {
    return &out == &std::cout && ::isatty(STDOUT_FILENO) ? Reader::terminal : Reader::other;
}

Reader Context::reader_of_err() const {
    return &err == &std::cerr && ::isatty(STDERR_FILENO) ? Reader::terminal : Reader::other;
}

Color Context::color_for(Reader reader) const {
    const auto known = settings();  // errors are reported by commands that need them
    const auto wish = known ? known->value(config::setting::color) : std::string();
    return choose_color(wish, reader, config::surroundings_of_process());
}

Progress::Where Context::progress_beside_results() const {
    return reader_of_out() == Reader::terminal ? Progress::Where::nowhere : progress();
}

Progress::Where Context::progress() const {
    const bool can_show = can_rewrite_lines(reader_of_err(), config::surroundings_of_process());
    return can_show ? Progress::Where::terminal : Progress::Where::nowhere;
}

bool Context::can_ask() const { return ::isatty(in) && reader_of_out() == Reader::terminal; }

Status Context::confirm(const std::string& question) const {
    const auto space = given_namespace();
    const auto text =
        space.empty() ? question : "In namespace " + in_quotes(space) + ": " + question;
    if (!can_ask()) return fail(Code::invalid, text + " To confirm without a terminal, give --yes");
    err << printable(text) << " [y/N] " << std::flush;
    const auto answer = lower(read_answer(in));
    if (answer == "y" || answer == "yes") return {};
    return fail(Code::internal, "nothing was done");
}

Status Context::flush() const {
    errno = 0;  // a stream that failed earlier sets no reason
    out.flush();
    if (out.good()) return {};
    const auto reason = errno;
    return fail(Code::io, "cannot write to standard output" +
                              (reason == 0 ? "" : ": " + std::generic_category().message(reason)));
}

}  // namespace cmq::cmd
