// `cmq health` says whether the broker can acknowledge a durable send.
#include <mutex>

#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cli/print.h"
#include "cmd/commands.h"

namespace cmq::cmd {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds between{50};
// A broker that answers later than that is not ready.
constexpr milliseconds answer_time{5'000};

const Column ready_column{"ready", "READY"};

struct Health final : Command {
    Health() : Command("health", "Check that the broker is ready to store messages") {}
    milliseconds wait{0};

    void describe(Arguments& arguments) override {
        arguments.about(
            "No key is required. The exit status is 0 if the broker can acknowledge a durable "
            "send, and 9 if it cannot or is unreachable.");
        arguments.option("--wait", wait, "wait up to this long for the broker to become ready");
        arguments.output({Format::plain, Format::json}, {ready_column.key});
        arguments.connects(Schemes::http);
        arguments.example("cmq health --wait 10s && cmq queue list",
                          "run a command as soon as the broker is ready");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        const Interrupt interrupt([this] {
            const std::lock_guard lock(mutex_);
            if (asked_) asked_->cancel();
        });
        const bool waits = wait.count() > 0;
        const auto limit = CMQ_TRY(context.timeout()).value_or(waits ? wait : answer_time);
        const auto end = Clock::now() + (waits ? std::min(wait, limit) : limit);
        std::optional<Error> why_not;
        while (true) {
            const auto ready = ask(context, end);
            if (ready) {
                print(context.out, "ready", Record{{{ready_column, true}}}, form);
                return {};
            }
            // The last attempt may have had no time left; an earlier error says more.
            if (!why_not || ready.error().code != Code::timed_out) why_not = ready.error();
            if (interrupt.happened() || interrupt.wait_for(pause_before(end))) {
                context.status = exit_code::interrupted;
                return {};
            }
            if (waits && Clock::now() < end) continue;
            if (why_not->code == Code::invalid) return tl::unexpected(*why_not);
            return fail(Code::unreachable, "not ready: " + why_not->message);
        }
    }

private:
    using Clock = std::chrono::steady_clock;

    static milliseconds pause_before(Clock::time_point end) {
        return std::clamp(std::chrono::ceil<milliseconds>(end - Clock::now()), milliseconds{0},
                          between);
    }

    /// Reads the settings each time: a starting broker may not have written its context yet.
    Status ask(const Context& context, Clock::time_point end) {
        auto options = CMQ_TRY(context.unsigned_options());
        options.connect_time = options.answer_time = answer_time;
        options.deadline = end;
        auto client = CMQ_TRY(client::Client::open(std::move(options)));
        set_asked(&client);
        const auto ready = client.admin().ready();
        set_asked(nullptr);
        return ready;
    }

    void set_asked(client::Client* client) {
        const std::lock_guard lock(mutex_);
        asked_ = client;
    }

    std::mutex mutex_;
    client::Client* asked_ = nullptr;  // whose answer is awaited
};

}  // namespace

MadeCommand make_health() { return std::make_unique<Health>(); }

}  // namespace cmq::cmd
