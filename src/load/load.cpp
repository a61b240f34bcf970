#include "load/load.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <vector>

#include "api/limits.h"
#include "base/clock.h"
#include "client/answer.h"
#include "client/client.h"
#include "client/connection.h"
#include "client/session.h"
#include "load/costs.h"
#include "load/course.h"
#include "load/parties.h"
#include "load/wire.h"
#include "net/loops.h"

namespace cmq::load {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t parties_max = 1024;
constexpr unsigned drainers = 4;  // receivers of a run that had none, once sending is over
constexpr auto lease_of_new_queue = 30s, lease_of_verified_queue = 5s;
constexpr std::int64_t lease_max_verified = 60;  // s: the end of a run waits for a lease to lapse

Status check_between(std::string_view name, std::uint64_t value, std::uint64_t low,
                     std::uint64_t high) {
    if (value >= low && value <= high) return {};
    return fail(Code::invalid, std::string(name) + " is " + std::to_string(value) + ", must be " +
                                   std::to_string(low) + " to " + std::to_string(high));
}

Status check_options(const LoadOptions& options) {
    CMQ_TRY(check_between("senders", options.senders, 0, parties_max));
    CMQ_TRY(check_between("receivers", options.receivers, 0, parties_max));
    CMQ_TRY(check_between("window", options.window, 1, parties_max));
    CMQ_TRY(check_between("batch", options.batch, 1, load_batch_max));
    CMQ_TRY(check_between("rate", options.rate.value_or(1), 1, 100'000'000));
    CMQ_TRY(check_between("loops", options.loops, 1, 64));
    const auto batch = " in a batch of " + std::to_string(options.batch);
    CMQ_TRY(check_between("size" + (options.batch > 1 ? batch : ""), options.body_bytes,
                          load_body_bytes_min,
                          static_cast<std::uint64_t>(broker::batch_bytes_max) / options.batch));
    if (options.senders == 0 && options.receivers == 0)
        return fail(Code::invalid, "without senders and receivers there is nothing to do");
    if (options.senders == 0 && options.verify == Verify::yes)
        return fail(Code::invalid,
                    "verify needs senders: it checks only the messages that this run sends");
    if (options.senders == 0 && options.rate) return fail(Code::invalid, "a rate needs senders");
    if (options.count && *options.count == 0) return fail(Code::invalid, "count must not be 0");
    return {};
}

/// The queue of a run; deleted at the end when the run made it.
class LoadQueue {
public:
    static Result<LoadQueue> open(const LoadOptions& options) {
        auto client = CMQ_TRY(client::Client::open(options.broker));
        auto found = client.queue(options.queue);
        if (found) {
            CMQ_TRY(check_found(options, *found));
            if (found->undeleted() > 0) CMQ_TRY(check_first_messages(options, client));
            return LoadQueue(options.broker,
                             std::chrono::seconds{found->attributes.visibility_timeout});
        }
        if (found.error().code != Code::not_found) return tl::unexpected(found.error());
        const auto lease =
            options.verify == Verify::yes ? lease_of_verified_queue : lease_of_new_queue;
        broker::AttributeChanges attributes;
        attributes.visibility_timeout = lease.count();
        attributes.retention = broker::new_retention;
        attributes.max_message_bytes =
            std::max(broker::new_message_bytes, static_cast<std::int64_t>(options.body_bytes));
        CMQ_TRY(client.create_queue(options.queue, attributes));
        LoadQueue made(options.broker, lease);
        made.created_ = options.queue;
        return made;
    }

    std::chrono::seconds lease() const { return lease_; }
    /// Also after the deadline, or the queue would stay. It stays if anybody else has sent to it.
    Status close(const LoadOptions& options, const Result<LoadReport>& report) {
        if (created_.empty()) return {};
        if (auto& end = broker_.deadline)
            end = std::max(*end, std::chrono::steady_clock::now() + broker_.settle_time);
        auto client = CMQ_TRY(client::Client::open(broker_));
        const auto queue = CMQ_TRY(client.queue(created_));
        if (queue.undecided > 0 ||
            (report && queue.sent > report->sent + report->unknown + report->refused))
            return fail(Code::exists, '"' + created_ +
                                          "\" was not deleted, because it has got "
                                          "messages that are not from cmq bench");
        if (!report && queue.undeleted() > 0) CMQ_TRY(check_first_messages(options, client));
        return client.delete_queue(created_);
    }

private:
    LoadQueue(client::Options broker, std::chrono::seconds lease)
        : broker_(std::move(broker)), lease_(lease) {}

    /// A key that may only send can neither see nor delete them.
    static Status check_first_messages(const LoadOptions& options, client::Client& client) {
        const auto first = client.peek(options.queue, {.phase = "undeleted"});
        if (!first && first.error().code == Code::forbidden && options.receivers == 0) return {};
        CMQ_TRY(first);
        const auto is_ours = [](const auto& one) { return read_load_body(one.body).has_value(); };
        if (std::ranges::all_of(first->messages, is_ours)) return {};
        return fail(Code::exists, "\"" + options.queue +
                                      "\" has messages that are not from cmq bench; leave out "
                                      "--queue, or name a new one");
    }

    static Status check_found(const LoadOptions& options, const client::QueueDetails& found) {
        if (static_cast<std::uint64_t>(found.attributes.max_message_bytes) < options.body_bytes)
            return fail(Code::invalid, "size is " + std::to_string(options.body_bytes) +
                                           ", but the queue accepts at most " +
                                           std::to_string(found.attributes.max_message_bytes) +
                                           " bytes");
        if (options.verify == Verify::no) return {};
        if (found.attributes.visibility_timeout > lease_max_verified)
            return fail(Code::invalid,
                        "verify waits for leases to expire: the queue's visibility timeout is " +
                            std::to_string(found.attributes.visibility_timeout) +
                            " s, but must be at most " + std::to_string(lease_max_verified) + " s");
        if (found.ready + found.in_flight + found.delayed > 0)
            return fail(Code::invalid,
                        "verify needs an empty queue; \"" + options.queue +
                            "\" holds messages. To create an empty queue, choose another name");
        return {};
    }

    client::Options broker_;
    std::chrono::seconds lease_;
    std::string created_;
};

/// Returns `endpoint` with the id of its cluster, if a proxy changes the address on the way.
Result<client::Endpoint> with_cluster(const client::Endpoint& endpoint,
                                      const LoadOptions& options) {
    constexpr auto limit = 1s;
    auto connection =
        CMQ_TRY(client::Connection::open(endpoint, {.ca_file = options.broker.ca_file}));
    const auto probe = LoadRequests(options.broker.signer, endpoint, options.queue).probe();
    // An endpoint may be down: the run counts its failures, and goes on with the others.
    std::ignore =
        connection.post(probe.body, {limit, {}, std::chrono::steady_clock::now() + limit});
    return connection.endpoint();
}

/// Where the messages go. errors  unreachable: a broker has no TCP port.
Result<std::vector<client::Endpoint>> endpoints_of(const LoadOptions& options) {
    auto endpoints = CMQ_TRY(client::parse_endpoints(options.broker.endpoints));
    for (auto& endpoint : endpoints) {
        if (endpoint.speaks == net::Speaks::packets) continue;
        if (options.over == Over::endpoints) {
            endpoint = CMQ_TRY(with_cluster(endpoint, options));
            continue;
        }
        auto one = options.broker;
        one.endpoints = endpoint.full_url();
        const auto session = CMQ_TRY(client::Session::open(std::move(one)));
        const auto route =
            CMQ_TRY(session->call("QueryQueueRoute", client::of_queue(options.queue)));
        const auto address = CMQ_TRY(client::decode_route(route));
        endpoint = CMQ_TRY(client::parse_endpoint("tcp://" + address));
    }
    return endpoints;
}

/// The senders and receivers, and their event loops; each party stays on one loop.
class LoadMachine {
public:
    static Result<std::unique_ptr<LoadMachine>> open(const LoadOptions& options,
                                                     std::chrono::seconds lease) {
        auto endpoints = CMQ_TRY(endpoints_of(options));
        std::unique_ptr<LoadMachine> machine(new LoadMachine(options, endpoints, lease));
        CMQ_TRY(machine->add_senders());
        CMQ_TRY(machine->add_receivers(options.receivers));
        machine->connect_all();
        return machine;
    }
    LoadMachine(const LoadMachine&) = delete;
    ~LoadMachine() {
        for (auto& lane : lanes_) lane->stop();
    }

    Status run(const LoadWatcher& watcher);
    LoadReport report();

private:
    LoadMachine(const LoadOptions& options, const std::vector<client::Endpoint>& endpoints,
                std::chrono::seconds lease)
        : options_(options),
          targets_(targets_of(options, endpoints)),
          course_(options, static_cast<std::uint32_t>(random_number()), lease) {
        for (unsigned lane = 0; lane < options.loops; ++lane)
            lanes_.push_back(std::make_unique<net::Loops>(1));
    }

    LoadShape shape() const {
        return {options_.window, options_.batch, options_.body_bytes, options_.senders,
                options_.rate};
    }
    static std::vector<LoadTarget> targets_of(const LoadOptions& options,
                                              const std::vector<client::Endpoint>& endpoints) {
        std::vector<LoadTarget> targets;
        for (const auto& at : endpoints)
            targets.push_back({at, LoadRequests(options.broker.signer, at, options.queue)});
        return targets;
    }
    /// Parties are spread over the endpoints.
    Result<LoadLine> connect(std::size_t party, std::size_t window) {
        net::HttpClient::Options options;
        options.ca_file = options_.broker.ca_file;
        options.window = window;
        return LoadLine::open(*lanes_[party % lanes_.size()], targets_, party,
                              options_.broker.signer, options);
    }
    Status add_senders() {
        for (std::uint16_t number = 0; number < options_.senders; ++number) {
            auto line = CMQ_TRY(connect(number, options_.window));
            senders_.push_back(
                std::make_unique<LoadSender>(number, shape(), course_, std::move(line)));
        }
        return {};
    }
    Status add_receivers(std::size_t count) {
        // Packets are answered in any order, so one line takes the polls and the deletes. The
        // latter can fill two windows: their own, and one for the polls that were under way.
        const bool has_one_line = std::ranges::all_of(targets_, [](const LoadTarget& target) {
            return target.endpoint.speaks == net::Speaks::packets;
        });
        const std::size_t window = options_.window;
        for (std::size_t number = 0; number < count; ++number) {
            auto polls = CMQ_TRY(connect(number, has_one_line ? 3 * window : window));
            std::optional<LoadLine> deletes;
            if (!has_one_line) deletes = CMQ_TRY(connect(number, window));
            receivers_.push_back(std::make_unique<LoadReceiver>(
                number + 1, shape(), course_, std::move(polls), std::move(deletes)));
        }
        return {};
    }
    Status release_foreign() const {
        if (course_.foreign_handles().empty()) return {};
        auto client = CMQ_TRY(client::Client::open(options_.broker));
        for (const auto& handle : course_.foreign_handles())
            if (const auto released = client.unreceive(options_.queue, handle); !released)
                return fail_in("could not release a message that is not from cmq bench",
                               released.error());
        return {};
    }
    /// Handshakes are no part of what is measured.
    void connect_all() {
        for (auto& sender : senders_) sender->connect();
        for (auto& receiver : receivers_) receiver->connect();
        course_.wait_for(LoadCourse::Party::connecting, [] {});
    }

    const LoadOptions options_;
    const std::vector<LoadTarget> targets_;
    LoadCourse course_;
    std::vector<std::unique_ptr<net::Loops>> lanes_;
    std::vector<std::unique_ptr<LoadSender>> senders_;
    std::vector<std::unique_ptr<LoadReceiver>> receivers_;
};

Status LoadMachine::run(const LoadWatcher& watcher) {
    const auto tell = [&] {
        if (watcher && watcher(course_.progress()) == LoadWish::end) course_.end();
    };
    course_.begin();
    for (auto& sender : senders_) sender->start();
    for (auto& receiver : receivers_) receiver->start();
    course_.wait_for(LoadCourse::Party::sender, tell);
    if (!senders_.empty()) course_.sent_all();
    if (receivers_.empty() && options_.verify == Verify::yes) {
        CMQ_TRY(add_receivers(drainers));
        for (auto& receiver : receivers_) receiver->start();
    }
    course_.drain();
    course_.wait_for(LoadCourse::Party::receiver, tell);
    CMQ_TRY(release_foreign());
    return course_.failure();
}

LoadReport LoadMachine::report() {
    LoadReport report;
    for (const auto& sender : senders_) {
        report.sent += sender->counts().sent;
        report.refused += sender->counts().refused;
        report.unknown += sender->counts().unknown;
        if (report.failure.empty()) report.failure = sender->counts().failure;
        report.send.merge(sender->counts().took);
    }
    for (const auto& receiver : receivers_) {
        report.received += receiver->counts().received;
        report.deleted += receiver->counts().deleted;
        report.failed += receiver->counts().failed;
        if (report.failure.empty()) report.failure = receiver->counts().failure;
        report.receive.merge(receiver->counts().receive);
        report.remove.merge(receiver->counts().remove);
        report.delivery.merge(receiver->counts().delivery);
    }
    report.send_time = course_.send_time();
    report.round_trip_time = course_.last_deleted();
    report.longest_gap = course_.longest_gap();
    if (options_.verify == Verify::yes) report.verdict = course_.verdict();
    report.drained = course_.drained();
    return report;
}

/// Runs the load and reads the broker's metrics before and after.
Result<LoadReport> measure(const LoadOptions& options, std::chrono::seconds lease,
                           const LoadWatcher& watcher) {
    auto pages = CMQ_TRY(FigurePages::open(options.broker));
    auto machine = CMQ_TRY(LoadMachine::open(options, lease));
    const auto before = pages.ask();
    const auto cpu_before = own_cpu();
    CMQ_TRY(machine->run(watcher));
    const auto cpu = own_cpu() - cpu_before;
    auto report = machine->report();
    const auto messages = report.sent > 0 ? report.sent : report.deleted;
    report.costs = costs_between(before, pages.ask(), messages);
    if (messages > 0) report.own_cpu_us = cpu.count() * 1e6 / static_cast<double>(messages);
    return report;
}

}  // namespace

Result<LoadReport> run_load(const LoadOptions& given, const LoadWatcher& watcher) {
    CMQ_TRY(check_options(given));
    auto options = given;
    if (!options.duration && !options.count) options.duration = load_duration_default;
    auto queue = CMQ_TRY(LoadQueue::open(options));
    auto report = measure(options, queue.lease(), watcher);
    // Somebody has sent to the queue, so it stays even if the run has created it.
    if (!report && report.error().code == Code::exists) return report;
    const auto closed = queue.close(options, report);
    if (report && !closed) return tl::unexpected(closed.error());
    return report;
}

}  // namespace cmq::load
