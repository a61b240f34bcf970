// `cmq top` shows how much goes through the queues and subscriptions, and what is left in them.
#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <map>
#include <nlohmann/json.hpp>
#include <span>
#include <sstream>

#include "base/clock.h"
#include "cli/attributes.h"
#include "cli/cluster/shard_table.h"
#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cli/output.h"
#include "cli/print.h"
#include "cli/screen.h"
#include "cmd/commands.h"
#include "flow/inspect/observing.h"

namespace cmq::cmd {
namespace {

using std::chrono::milliseconds;
using Time = std::chrono::steady_clock::time_point;
using Json = nlohmann::ordered_json;

constexpr double unknown = -1;

/// Of one queue, or of all of them.
struct Traffic {
    std::string queue{};
    double in = unknown, out = unknown;  // messages a second
    double ready = 0, in_flight = 0, delayed = 0;
    double oldest = unknown;  // its age in seconds
    double waiting = 0;       // receives
    bool is_paused = false;
};

struct Figure {
    std::string_view word;  // of --sort
    std::string_view key;   // in JSON
    std::string_view title;
    double Traffic::*value;
};
constexpr std::array figures{
    Figure{"in", "in_per_second", "IN/S", &Traffic::in},
    Figure{"out", "out_per_second", "OUT/S", &Traffic::out},
    Figure{"ready", "ready", "READY", &Traffic::ready},
    Figure{"in-flight", "in_flight", "IN-FLIGHT", &Traffic::in_flight},
    Figure{"delayed", "delayed", "DELAYED", &Traffic::delayed},
    Figure{"oldest", "oldest_age", "OLDEST", &Traffic::oldest},
    Figure{"waiting", "waiting_receives", "WAITING", &Traffic::waiting},
};

struct SubscriptionTraffic {
    std::string name{};    // "topic.name"
    double out = unknown;  // deliveries a second
    broker::SubscriptionCounts counts{};
};

const std::vector<Column> subscription_traffic_columns{
    {"subscription", "SUBSCRIPTION"}, {"delivered_per_second", "OUT/S"}, {"waiting", "BACKLOG"},
    {"delivered", "DELIVERED"},       {"dead_lettered", "DEAD"},         {"dropped", "DROPPED"},
    {"failure", "LAST ERROR"}};

enum class Subjects { queues, subscriptions, both };

/// What an answer of the broker says, and how it differs from the one before.
struct View {
    Stamp at;
    double seconds = 0;  // since the one before
    std::vector<Traffic> queues;
    Traffic all;
    std::optional<std::vector<SubscriptionTraffic>> subscriptions{};  // nothing: not known
    std::optional<std::vector<client::ClusterShard>> shards{};        // nothing: not asked for
};

class Watch {
public:
    Watch(std::string search, Subjects subjects)
        : search_(std::move(search)), subjects_(subjects) {}

    void add_shards() { has_shards_ = true; }

    Result<View> look(client::Client& client) {
        std::vector<client::QueueName> queues;
        if (subjects_ != Subjects::subscriptions)
            queues = CMQ_TRY(client.all_queues(search_, client::Client::Counts::wanted));
        const auto now = Time::clock::now();
        View view;
        view.at = SystemClock().wall();
        view.seconds = std::chrono::duration<double>(now - looked_at_).count();
        std::map<std::string, client::QueueCounts> counts;
        for (const auto& queue : queues) {
            view.queues.push_back(traffic_of(queue, view, client.broker_time()));
            add(view.all, view.queues.back());
            counts[queue.id] = queue.counts.value_or(client::QueueCounts{});
        }
        if (subjects_ != Subjects::queues) CMQ_TRY(add_subscriptions(client, view));
        if (has_shards_) view.shards = CMQ_TRY(client.admin().cluster()).shards;
        before_ = std::move(counts);
        looked_at_ = now;
        return view;
    }

private:
    /// A broker that throttles the request still has its queues shown.
    Status add_subscriptions(client::Client& client, View& view) {
        const auto listed = client.topics().all_subscriptions(search_);
        if (!listed) {
            const bool is_optional =
                subjects_ == Subjects::both && listed.error().code == Code::throttled;
            if (!is_optional) return tl::unexpected(listed.error());
            delivered_.reset();
            return {};
        }
        auto& all = view.subscriptions.emplace();
        std::map<std::string, std::uint64_t> delivered;
        for (const auto& one : *listed) {
            if (!one.counts) continue;
            const auto count = delivered[one.id] = one.counts->delivered;
            all.push_back({one.name, unknown, *one.counts});
            if (!delivered_) continue;
            const auto before = std::min((*delivered_)[one.id], count);
            all.back().out = static_cast<double>(count - before) / view.seconds;
        }
        delivered_ = std::move(delivered);
        std::sort(all.begin(), all.end(), [](const auto& a, const auto& b) {
            return std::tie(b.counts.waiting, b.out, a.name) <
                   std::tie(a.counts.waiting, a.out, b.name);
        });
        return {};
    }

    static double held(const client::QueueCounts& counts) {
        return static_cast<double>(counts.ready + counts.in_flight + counts.delayed);
    }

    /// What came in and is not there any more went out.
    /// broker_time  now, by the clock of the broker
    Traffic traffic_of(const client::QueueName& queue, const View& view, Stamp broker_time) const {
        const auto now = queue.counts.value_or(client::QueueCounts{});
        Traffic traffic{queue.name};
        traffic.is_paused = now.is_paused;
        traffic.ready = static_cast<double>(now.ready);
        traffic.in_flight = static_cast<double>(now.in_flight);
        traffic.delayed = static_cast<double>(now.delayed);
        traffic.waiting = static_cast<double>(now.parked);
        if (held(now) > 0)
            traffic.oldest = std::max(
                std::floor(std::chrono::duration<double>(broker_time - now.oldest).count()), 0.0);
        if (looked_at_ == Time()) return traffic;
        const auto known = before_.find(queue.id);
        const auto before = known == before_.end() ? client::QueueCounts{} : known->second;
        const auto came = static_cast<double>(now.sent - before.sent);
        const auto went = came - (held(now) - held(before));
        traffic.in = came / view.seconds;
        traffic.out = std::max(went, 0.0) / view.seconds;  // a rewind brings some back
        return traffic;
    }

    static void add(Traffic& all, const Traffic& queue) {
        for (const auto& figure : figures) {
            auto& sum = all.*figure.value;
            const auto value = queue.*figure.value;
            if (figure.value == &Traffic::oldest) {
                sum = std::max(sum, value);
            } else if (value != unknown) {
                sum = std::max(sum, 0.0) + value;
            }
        }
    }

    std::string search_;
    Subjects subjects_;
    bool has_shards_ = false;
    Time looked_at_{};
    std::map<std::string, client::QueueCounts> before_;              // by id
    std::optional<std::map<std::string, std::uint64_t>> delivered_;  // by id of the subscription
};

std::string with_tenths(double number) {
    const auto tenths = std::llround(number * 10);
    return std::to_string(tenths / 10) + '.' + std::to_string(tenths % 10);
}

/// Seven columns at most: "0.4", "123", "1234567", "12.3M".
std::string short_number(double number) {
    constexpr std::array units{"", "k", "M", "G", "T"};
    number = number < 9.95 ? std::round(number * 10) / 10 : std::round(number);
    if (number != std::floor(number)) return with_tenths(number);
    if (number < 10'000'000) return std::to_string(std::llround(number));
    std::size_t unit = 0;
    for (; number >= 999.95 && unit + 1 < units.size(); ++unit) number /= 1'000;
    return with_tenths(number) + units[unit];
}

/// In its two largest units: "2d5h".
std::string short_age(std::chrono::seconds age) {
    using namespace std::chrono;
    const auto unit = age >= days{1} ? seconds{hours{1}} : seconds{age >= hours{1} ? 60 : 1};
    return config::format_duration(age / unit * unit);
}

std::string text_of(const Traffic& queue, const Figure& figure) {
    const auto value = queue.*figure.value;
    if (value == unknown) return "-";
    if (figure.value != &Traffic::oldest) return short_number(value);
    return short_age(std::chrono::seconds{std::llround(value)});
}

Json to_json(const Traffic& queue) {
    auto json = queue.queue.empty() ? Json::object() : Json{{"queue", queue.queue}};
    for (const auto& figure : figures) {
        const auto value = queue.*figure.value;
        const bool is_rate = figure.value == &Traffic::in || figure.value == &Traffic::out;
        auto& member = json[std::string(figure.key)];
        if (value == unknown) continue;  // null
        member = is_rate ? Json(std::round(value * 10) / 10) : Json(std::llround(value));
    }
    if (!queue.queue.empty()) json["paused"] = queue.is_paused;
    return json;
}

Json to_json(const SubscriptionTraffic& subscription) {
    const auto& [name, out, counts] = subscription;
    return {{"subscription", name},
            {"delivered_per_second", out == unknown ? Json() : Json(std::round(out * 10) / 10)},
            {"waiting", counts.waiting},
            {"delivered", counts.delivered},
            {"dead_lettered", counts.dead_lettered},
            {"dropped", counts.dropped},
            {"failure", counts.failure.empty() ? Json() : Json(counts.failure)},
            {"paused", counts.is_paused}};
}

Json to_json(const View& view) {
    Json json{{"version", output_version},
              {"time", to_rfc3339(view.at)},
              {"seconds", std::round(view.seconds * 1'000) / 1'000},
              {"all", to_json(view.all)},
              {"queues", Json::array()}};
    for (const auto& queue : view.queues) json["queues"].push_back(to_json(queue));
    if (view.shards) {
        json["shards"] = Json::array();
        for (const auto& shard : *view.shards)
            json["shards"].push_back(
                Json::parse(json_line(shard_record(shard), Standing::in_list)));
    }
    json["subscriptions"] = view.subscriptions ? Json::array() : Json();
    if (!view.subscriptions) return json;
    for (const auto& one : *view.subscriptions) json["subscriptions"].push_back(to_json(one));
    return json;
}

void sort(std::vector<Traffic>& queues, const Figure& by) {
    const auto key = [&by](const Traffic& queue) {
        return std::tuple(-(queue.*by.value), -(queue.in + queue.out), -queue.ready);
    };
    std::stable_sort(queues.begin(), queues.end(), [&](const Traffic& a, const Traffic& b) {
        return std::pair(key(a), std::string_view(a.queue)) <
               std::pair(key(b), std::string_view(b.queue));
    });
}

/// Cuts or fills ASCII text to exactly `width` columns.
std::string padded(const std::string& text, std::size_t width) {
    auto line = shortened(text, width);
    line.resize(width, ' ');
    return line;
}

/// A line of `width` columns, with `left` and `right` at its ends.
std::string spread(const std::string& left, const std::string& right, std::size_t width) {
    if (left.size() + 2 + right.size() > width) return padded(left, width);
    return left + std::string(width - left.size() - right.size(), ' ') + right;
}

/// Aligns `text` with the right end of its column, after at least one blank.
std::string right_aligned(const std::string& text, std::string_view title) {
    const auto width = 1 + std::max<std::size_t>(title.size(), 7);
    return std::string(width - std::min(width, text.size()), ' ') + text;
}

/// What fills a terminal. Names get the columns that the numbers leave.
class Picture {
public:
    Picture(Screen::Size size, Color color, Subjects subjects)
        : size_(size), color_(color), subjects_(subjects) {
        std::size_t numbers = 0;
        for (const auto& figure : figures) numbers += right_aligned("", figure.title).size();
        name_ = std::max(size_.columns, numbers + least_name) - numbers;
    }

    /// problem  why there is nothing newer; empty: all is well
    std::vector<std::string> lines(const View& view, const Figure& by, const std::string& title,
                                   const std::string& problem) const {
        const auto width = size_.columns;
        const auto time = to_table_text(Value{std::chrono::floor<std::chrono::seconds>(view.at)});
        const auto subscriptions = view.subscriptions ? view.subscriptions->size() : 0;
        const bool has_queues = subjects_ != Subjects::subscriptions;
        auto state = has_queues ? counted(view.queues.size(), "queue") : std::string();
        if (subscriptions > 0 || !has_queues)
            state += (has_queues ? ", " : "") + counted(subscriptions, "subscription");
        std::vector<std::string> all{
            tinted(Tint::bold, spread(title, time, width), color_),
            problem.empty() ? state : tinted(Tint::red, padded(problem, width), color_)};
        if (view.shards && !view.shards->empty()) add_shards(all, *view.shards);
        if (has_queues) all.insert(all.end(), {"", heading(by), row("(all)", view.all)});
        constexpr std::size_t below = 2;
        const auto room = std::max(size_.rows, all.size() + below) - all.size() - below;
        // Subscriptions get half of the room, and whatever the queues leave.
        constexpr std::size_t above = 2;
        const auto share = std::max(room / 2, room - std::min(room, view.queues.size()));
        const auto shown = std::min(subscriptions, std::max(share, above) - above);
        const auto count = std::min(room - (shown > 0 ? shown + above : 0), view.queues.size());
        for (std::size_t at = 0; at < count; ++at)
            all.push_back(row(view.queues[at].queue, view.queues[at]));
        if (shown > 0) add_subscriptions(all, std::span(*view.subscriptions).first(shown));
        all.resize(std::max(all.size() + 1, size_.rows - 1));
        std::string more;
        if (count < view.queues.size()) more = counted(view.queues.size() - count, "more queue");
        if (shown < subscriptions)
            more +=
                (more.empty() ? "" : ", ") + counted(subscriptions - shown, "more subscription");
        all.push_back(
            spread(has_queues ? "q: quit   s: sort by the next column" : "q: quit", more, width));
        return all;
    }

private:
    static constexpr std::size_t least_name = 8;

    std::string heading(const Figure& by) const {
        auto line = padded("QUEUE", name_);
        for (const auto& figure : figures)
            line += right_aligned((&figure == &by ? ">" : "") + std::string(figure.title),
                                  figure.title);
        return tinted(Tint::bold, line.substr(0, size_.columns), color_);
    }

    std::string row(const std::string& name, const Traffic& queue) const {
        const std::string state = queue.is_paused ? " paused" : "";
        auto line = padded(shortened(name, name_ - state.size()) + state, name_);
        for (const auto& figure : figures)
            line += right_aligned(text_of(queue, figure), figure.title);
        return line.substr(0, size_.columns);
    }

    /// Appends a blank line and the table, up to half of the screen.
    void add_shards(std::vector<std::string>& all,
                    const std::vector<client::ClusterShard>& shards) const {
        std::stringstream table;
        print(table, shard_table(shards), Form{.format = Format::table, .is_wide = false});
        all.emplace_back();
        for (std::string line; all.size() < size_.rows / 2 && std::getline(table, line);)
            all.push_back(line.substr(0, size_.columns));
    }

    /// Appends a blank line, a heading and the rows. Errors get the columns that are left.
    void add_subscriptions(std::vector<std::string>& all,
                           std::span<const SubscriptionTraffic> subscriptions) const {
        const auto& columns = subscription_traffic_columns;
        auto longest = columns.front().title.size();
        for (const auto& one : subscriptions) longest = std::max(longest, one.name.size());
        const auto name_width = std::min(longest, std::max(size_.columns / 4, least_name));
        const auto line_of = [&](const std::vector<std::string>& cells) {
            auto line = padded(cells.front(), name_width);
            for (std::size_t at = 1; at + 1 < cells.size(); ++at)
                line += right_aligned(cells[at], columns[at].title);
            line += "  ";
            if (line.size() >= size_.columns) return line.substr(0, size_.columns);
            return line + shortened(cells.back(), size_.columns - line.size());
        };
        const auto number = [](std::uint64_t count) {
            return short_number(static_cast<double>(count));
        };
        std::vector<std::string> titles(columns.size());
        std::ranges::transform(columns, titles.begin(), &Column::title);
        all.insert(all.end(), {"", tinted(Tint::bold, line_of(titles), color_)});
        for (const auto& [name, out, counts] : subscriptions)
            all.push_back(line_of({name, out == unknown ? "-" : short_number(out),
                                   number(counts.waiting), number(counts.delivered),
                                   number(counts.dead_lettered), number(counts.dropped),
                                   counts.is_paused         ? "paused"
                                   : counts.failure.empty() ? "-"
                                                            : printable(counts.failure)}));
    }

    Screen::Size size_;
    Color color_;
    Subjects subjects_;
    std::size_t name_;  // columns
};

Value value_of(const Traffic& queue, const Figure& figure) {
    const auto value = queue.*figure.value;
    const bool is_rate = figure.value == &Traffic::in || figure.value == &Traffic::out;
    if (value == unknown) return {};
    if (is_rate) return with_tenths(value);
    if (figure.value == &Traffic::oldest) return std::chrono::seconds{std::llround(value)};
    return static_cast<std::uint64_t>(value);
}

const std::vector<Column>& traffic_columns() {
    static const auto all = [] {
        std::vector<Column> made{{"queue", "QUEUE"}};
        for (const auto& figure : figures)
            made.push_back({std::string(figure.key), std::string(figure.title)});
        made.push_back({"paused", ""});
        return made;
    }();
    return all;
}

void print(std::ostream& out, const std::vector<SubscriptionTraffic>& subscriptions,
           const Form& form) {
    const auto& columns = subscription_traffic_columns;
    Table table{"subscriptions", columns, {}, columns.size()};
    table.columns.push_back({"paused", ""});
    for (const auto& [name, rate, counts] : subscriptions)
        table.rows.push_back({name, rate == unknown ? Value{} : Value{with_tenths(rate)},
                              counts.waiting, counts.delivered, counts.dead_lettered,
                              counts.dropped, or_none(counts.failure), counts.is_paused});
    print(out, with_pauses(std::move(table)), form);
    if (form.format == Format::table) out << '\n';
}

void print(std::ostream& out, const View& view, Subjects subjects, const Form& form) {
    if (form.format == Format::ndjson) {
        out << to_json(view).dump() << '\n';
        return;
    }
    if (view.shards && !view.shards->empty()) {
        print(out, shard_table(*view.shards), form);
        out << '\n';
    }
    if (subjects == Subjects::subscriptions && view.subscriptions)
        return print(out, *view.subscriptions, form);
    Table table{"queues", traffic_columns(), {}, traffic_columns().size() - 1};
    for (const auto& queue : view.queues) {
        auto& row = table.rows.emplace_back(std::vector<Value>{queue.queue});
        for (const auto& figure : figures) row.push_back(value_of(queue, figure));
        row.emplace_back(queue.is_paused);
    }
    print(out, with_pauses(std::move(table)), form);
    if (form.format == Format::table) out << '\n';
    if (view.subscriptions && !view.subscriptions->empty()) print(out, *view.subscriptions, form);
}

struct Top final : Command {
    Top() : Command("top", "Show live throughput and backlog of queues and subscriptions") {}
    std::string search;
    std::string sort_by = "ready";
    milliseconds interval{1'000};
    std::optional<std::uint64_t> count;
    bool only_subscriptions = false;
    bool with_shards = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "IN/S and OUT/S are messages per second since the previous poll; OUT/S counts messages "
            "that were deleted, expired, or moved to another queue. IN-FLIGHT is the number of "
            "messages that consumers are processing, OLDEST the age of the oldest message, and "
            "WAITING the number of receives waiting for a message.");
        arguments.about(
            "Subscriptions follow the queues, with the largest backlog first. Their OUT/S is "
            "deliveries per second; for the other columns, see cmq subscription list. Plain output "
            "and templates list only queues, or only subscriptions if --subscriptions is given.");
        arguments.about(
            "On a terminal the display fills the screen: s sorts by the next column, and q or "
            "Ctrl-C quits. Otherwise, or with --count, a report is printed after each interval; "
            "with -o ndjson, each report is one JSON object.");
        arguments.optional(
            "search", search,
            "show only queues and subscriptions whose name contains this text, ignoring case");
        arguments.flag("--subscriptions", only_subscriptions, "show only subscriptions");
        arguments.flag("--shards", with_shards,
                       "also show the size and load of each shard; needs an operator's key");
        arguments.option("--interval", interval, "polling interval, 100ms to 1d");
        arguments.option("--count", count, "exit after this many intervals");
        std::vector<std::string> words;
        for (const auto& figure : figures) words.emplace_back(figure.word);
        arguments.option("--sort", sort_by, "sort queues by this column, in descending order")
            .one_of(std::move(words));
        auto keys = keys_of(traffic_columns());
        for (const auto& column : subscription_traffic_columns) keys.push_back(column.key);
        arguments.output({Format::table, Format::plain, Format::ndjson}, std::move(keys));
        arguments.connects_to_namespace();
        arguments.example("cmq top", "watch all queues, with the largest backlog first");
        arguments.example("cmq top --count 1 -o ndjson", "print one second's statistics as JSON");
    }

    Status run(Context& context) override {
        CMQ_TRY(check_interval(interval));
        const auto form = CMQ_TRY(context.form());
        if (with_shards && form.format != Format::table && form.format != Format::ndjson)
            return fail(Code::invalid, "--shards needs -o table or -o ndjson");
        const bool draws = !count && form.format == Format::table &&
                           can_rewrite_lines(form.reader, config::surroundings_of_process());
        auto options = CMQ_TRY(context.client_options());
        if (draws) options.connect_time = options.answer_time = options.patience = soon;
        const auto title =
            printable("cmq top" + context.namespace_option() + "  " + options.endpoints);
        auto client = CMQ_TRY(client::Client::open(std::move(options)));
        Watch watch(search, subjects_in(form.format));
        if (with_shards) watch.add_shards();
        auto view = CMQ_TRY(watch.look(client));
        if (draws) return draw(context, client, watch, std::move(view), title);
        for (auto next = Clock::now() + interval; count != 0; next += interval) {
            const auto left = std::chrono::ceil<milliseconds>(next - Clock::now());
            if (reader_goes_within(std::max(left, milliseconds{0})))
                return fail(Code::io, "standard output is closed");
            view = CMQ_TRY(watch.look(client));
            sort(view.queues, figure_of(sort_by));
            print(context.out, view, subjects_in(form.format), form);
            CMQ_TRY(context.flush());
            if (count) --*count;
        }
        return {};
    }

private:
    using Clock = std::chrono::steady_clock;
    static constexpr milliseconds soon{2'000};  // meanwhile somebody looks at old figures

    /// Every line of plain output, or of a template, describes the same kind of thing.
    Subjects subjects_in(Format format) const {
        if (only_subscriptions) return Subjects::subscriptions;
        const bool has_sections = format == Format::table || format == Format::ndjson;
        return has_sections ? Subjects::both : Subjects::queues;
    }

    static const Figure& figure_of(const std::string& word) {
        return *std::find_if(figures.begin(), figures.end(),
                             [&](const Figure& figure) { return figure.word == word; });
    }

    /// A broker that is silent for a while does not end it.
    Status draw(Context& context, client::Client& client, Watch& watch, View view,
                const std::string& title) const {
        const Interrupt interrupt([&client] { client.cancel(); });
        Screen screen(context.out);
        const auto color = context.color_for(Reader::terminal);
        const auto* by = &figure_of(sort_by);
        std::string problem;
        for (auto next = Clock::now() + interval;;) {
            sort(view.queues, *by);
            const Picture picture(screen.size(), color, subjects_in(Format::table));
            screen.show(picture.lines(view, *by, title, problem));
            if (!context.out.good()) return {};  // Context::flush, which follows, says why
            const auto key = screen.wait_until(next);
            if (interrupt.happened()) context.status = exit_code::interrupted;
            if (interrupt.happened() || key == 'q') return {};
            if (key == 's' && ++by == figures.end()) by = figures.begin();
            if (Clock::now() < next) continue;
            auto news = watch.look(client);
            if (!news && ends_watching(news.error())) return tl::unexpected(news.error());
            problem = news ? "" : printable(news.error().message);
            if (news) view = *std::move(news);
            next = std::max(next + interval, Clock::now());
        }
    }
};

}  // namespace

MadeCommand make_top() { return std::make_unique<Top>(); }

}  // namespace cmq::cmd
