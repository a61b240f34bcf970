// `cmq top` shows how much goes through the queues, and what is left in them.
#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <map>
#include <nlohmann/json.hpp>

#include "base/clock.h"
#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cli/output.h"
#include "cli/print.h"
#include "cli/screen.h"
#include "cmd/commands.h"
#include "flow/observing.h"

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

/// What an answer of the broker says, and how it differs from the one before.
struct View {
    Stamp at;
    double seconds = 0;  // since the one before
    std::vector<Traffic> queues;
    Traffic all;
};

class Watch {
public:
    explicit Watch(std::string search) : search_(std::move(search)) {}

    Result<View> look(client::Client& client) {
        const auto queues = CMQ_TRY(client.all_queues(search_, client::Client::Counts::wanted));
        const auto now = Time::clock::now();
        View view;
        view.at = SystemClock().wall();
        view.seconds = std::chrono::duration<double>(now - looked_at_).count();
        std::map<std::string, client::QueueCounts> counts;
        for (const auto& queue : queues) {
            if (!queue.counts)
                return fail(Code::unavailable,
                            "the broker is older than this command, and does "
                            "not count what goes through its queues");
            view.queues.push_back(traffic_of(queue, view, client.broker_time()));
            add(view.all, view.queues.back());
            counts[queue.id] = *queue.counts;
        }
        before_ = std::move(counts);
        looked_at_ = now;
        return view;
    }

private:
    static double held(const client::QueueCounts& counts) {
        return static_cast<double>(counts.ready + counts.in_flight + counts.delayed);
    }

    /// What came in and is not there any more went out.
    /// broker_time  now, by the clock of the broker
    Traffic traffic_of(const client::QueueName& queue, const View& view, Stamp broker_time) const {
        const auto& now = *queue.counts;
        Traffic traffic{queue.name};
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
    Time looked_at_{};
    std::map<std::string, client::QueueCounts> before_;  // by id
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
    return json;
}

Json to_json(const View& view) {
    Json json{{"version", output_version},
              {"time", to_rfc3339(view.at)},
              {"seconds", std::round(view.seconds * 1'000) / 1'000},
              {"all", to_json(view.all)},
              {"queues", Json::array()}};
    for (const auto& queue : view.queues) json["queues"].push_back(to_json(queue));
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
std::string fitted(const std::string& text, std::size_t width) {
    auto line = shortened(text, width);
    line.resize(width, ' ');
    return line;
}

/// A line of `width` columns, with `left` and `right` at its ends.
std::string spread(const std::string& left, const std::string& right, std::size_t width) {
    if (left.size() + 2 + right.size() > width) return fitted(left, width);
    return left + std::string(width - left.size() - right.size(), ' ') + right;
}

/// Aligns `text` with the right end of its column, after at least one blank.
std::string right_aligned(const std::string& text, const Figure& figure) {
    const auto width = 1 + std::max<std::size_t>(figure.title.size(), 7);
    return std::string(width - std::min(width, text.size()), ' ') + text;
}

/// What fills a terminal. Names get the columns that the numbers leave.
class Picture {
public:
    Picture(Screen::Size size, Color color) : size_(size), color_(color) {
        std::size_t numbers = 0;
        for (const auto& figure : figures) numbers += right_aligned("", figure).size();
        name_ = std::max(size_.columns, numbers + least_name) - numbers;
    }

    /// problem  why there is nothing newer; empty: all is well
    std::vector<std::string> lines(const View& view, const Figure& by, const std::string& title,
                                   const std::string& problem) const {
        const auto width = size_.columns;
        const auto time = to_table_text(Value{std::chrono::floor<std::chrono::seconds>(view.at)});
        const auto state = problem.empty() ? counted(view.queues.size(), "queue") : problem;
        std::vector<std::string> all{
            tinted(Tint::bold, spread(title, time, width), color_),
            problem.empty() ? state : tinted(Tint::red, fitted(state, width), color_), "",
            heading(by), row("(all)", view.all)};
        constexpr std::size_t below = 2;
        const auto room = std::max(size_.rows, all.size() + below) - all.size() - below;
        const auto count = std::min(room, view.queues.size());
        for (std::size_t at = 0; at < count; ++at)
            all.push_back(row(view.queues[at].queue, view.queues[at]));
        all.resize(std::max(all.size() + 1, size_.rows - 1));
        const auto left = view.queues.size() - count;
        all.push_back(spread("q: quit   s: sort by the next column",
                             left == 0 ? "" : counted(left, "more queue"), width));
        return all;
    }

private:
    static constexpr std::size_t least_name = 8;

    std::string heading(const Figure& by) const {
        auto line = fitted("QUEUE", name_);
        for (const auto& figure : figures)
            line += right_aligned((&figure == &by ? ">" : "") + std::string(figure.title), figure);
        return tinted(Tint::bold, line.substr(0, size_.columns), color_);
    }

    std::string row(const std::string& name, const Traffic& queue) const {
        auto line = fitted(name, name_);
        for (const auto& figure : figures) line += right_aligned(text_of(queue, figure), figure);
        return line.substr(0, size_.columns);
    }

    Screen::Size size_;
    Color color_;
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
        return made;
    }();
    return all;
}

void print(std::ostream& out, const View& view, const Form& form) {
    if (form.format == Format::ndjson) {
        out << to_json(view).dump() << '\n';
        return;
    }
    Table table{"queues", traffic_columns(), {}, traffic_columns().size()};
    for (const auto& queue : view.queues) {
        auto& row = table.rows.emplace_back(std::vector<Value>{queue.queue});
        for (const auto& figure : figures) row.push_back(value_of(queue, figure));
    }
    print(out, table, form);
    if (form.format == Format::table) out << '\n';
}

struct Top final : Command {
    Top() : Command("top", "Show live throughput and backlog for each queue") {}
    std::string search;
    std::string sort_by = "ready";
    milliseconds interval{1'000};
    std::optional<std::uint64_t> count;

    void describe(Arguments& arguments) override {
        arguments.about(
            "IN/S and OUT/S are messages per second since the previous poll; OUT/S counts messages "
            "that were deleted, expired, or moved to another queue. IN-FLIGHT is the number of "
            "messages that consumers are processing, OLDEST the age of the oldest message, and "
            "WAITING the number of receives waiting for a message.");
        arguments.about(
            "On a terminal the display fills the screen: s sorts by the next column, and q or "
            "Ctrl-C quits. Otherwise, or with --count, a report is printed after each interval; "
            "with -o ndjson, each report is one JSON object.");
        arguments.optional("search", search,
                           "show only queues whose name contains this text, ignoring case");
        arguments.option("--interval", interval, "polling interval, 100ms to 1d");
        arguments.option("--count", count, "exit after this many intervals");
        std::vector<std::string> words;
        for (const auto& figure : figures) words.emplace_back(figure.word);
        arguments.option("--sort", sort_by, "sort by this column, in descending order")
            .one_of(std::move(words));
        arguments.output({Format::table, Format::plain, Format::ndjson},
                         keys_of(traffic_columns()));
        arguments.connects();
        arguments.example("cmq top", "watch all queues, with the largest backlog first");
        arguments.example("cmq top --count 1 -o ndjson", "print one second's statistics as JSON");
    }

    Status run(Context& context) override {
        CMQ_TRY(check_interval(interval));
        const auto form = CMQ_TRY(context.form());
        const bool draws = !count && form.format == Format::table &&
                           can_rewrite_lines(form.reader, config::surroundings_of_process());
        auto options = CMQ_TRY(context.client_options());
        if (draws) options.connect_time = options.answer_time = options.patience = soon;
        const auto title = "cmq top  " + printable(options.endpoints);
        auto client = CMQ_TRY(client::Client::open(std::move(options)));
        Watch watch(search);
        auto view = CMQ_TRY(watch.look(client));
        if (draws) return draw(context, client, watch, std::move(view), title);
        for (auto next = Clock::now() + interval; count != 0; next += interval) {
            const auto left = std::chrono::ceil<milliseconds>(next - Clock::now());
            if (reader_goes_within(std::max(left, milliseconds{0})))
                return fail(Code::io, "standard output is closed");
            view = CMQ_TRY(watch.look(client));
            sort(view.queues, figure_of(sort_by));
            print(context.out, view, form);
            CMQ_TRY(context.flush());
            if (count) --*count;
        }
        return {};
    }

private:
    using Clock = std::chrono::steady_clock;
    static constexpr milliseconds soon{2'000};  // meanwhile somebody looks at old figures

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
            screen.show(Picture(screen.size(), color).lines(view, *by, title, problem));
            if (!context.out.good()) return {};  // Context::flush, which follows, says why
            const auto key = screen.wait_until(next);
            if (interrupt.happened()) context.status = exit_code::interrupted;
            if (interrupt.happened() || key == 'q') return {};
            if (key == 's' && ++by == figures.end()) by = figures.begin();
            if (Clock::now() < next) continue;
            auto news = watch.look(client);
            if (!news && ends_watching(news.error().code)) return tl::unexpected(news.error());
            problem = news ? "" : printable(news.error().message);
            if (news) view = *std::move(news);
            next = std::max(next + interval, Clock::now());
        }
    }
};

}  // namespace

MadeCommand make_top() { return std::make_unique<Top>(); }

}  // namespace cmq::cmd
