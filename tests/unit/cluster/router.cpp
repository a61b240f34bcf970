// A receive that waits at another node, whose client goes away: a follower with its listener, and a
// leader that answers as the test says.

#include <doctest/doctest.h>

#include <atomic>
#include <future>
#include <optional>

#include "broker/codec.h"
#include "client/client.h"
#include "cluster/route/call_codec.h"
#include "cluster/rpc/notices.h"
#include "engine/core/entry.h"
#include "server/http_api.h"
#include "tests/support/await.h"
#include "tests/support/disk.h"
#include "tests/unit/cluster/nodes.h"

using namespace cmq;
using namespace cmq::cluster;
using namespace std::chrono_literals;

namespace {

/// Node 2. Lines: "asked", "gone", "gets back a1,a2" with the handles.
class Leader {
public:
    Leader(net::Loops& loops, const net::Certificates& certificates) {
        Links::Options options;
        options.self = node(2);
        options.cluster = certificates.cluster;
        options.credentials = certificates.credentials(certificates.name(2));
        Links::Handlers handlers;
        handlers.admit = [](raft::NodeId, std::string_view) { return Status{}; };
        handlers.on_call = [this](raft::NodeId, const std::string& call, const Responder& reply) {
            serve(call, reply);
        };
        auto opened = Links::open(loops, std::move(options), std::move(handlers));
        REQUIRE(opened);
        links_ = *std::move(opened);
    }

    Diary diary;
    net::PeerAddress address() const { return {"127.0.0.1", links_->port()}; }

    /// True: it went out, so that it is not for the leader to take the message back.
    bool give(std::uint64_t handle) const {
        broker::Delivery delivery;
        delivery.handle = {handle};
        return poll_->send(cluster::encode(broker::Answer{
            broker::Reply{broker::Received{{delivery}}}, {{make_blob("body"), "body"}}}));
    }

private:
    void serve(const std::string& call, const Responder& reply) {
        if (call == "hold") return void(reply.send(std::string()));
        if (const auto back = given_back(call)) {
            const auto given = decode_given(*back);
            for (const auto handle : given->handles)
                diary.write("gets back " + std::to_string(handle));
            return void(reply.send(std::string()));
        }
        CHECK(receive_in(decode_call(call)->call)->queue == "orders");
        reply.on_gone([this] { diary.write("gone"); });
        poll_ = reply;
        diary.write("asked");
    }

    std::optional<Responder> poll_;
    std::unique_ptr<Links> links_;
};

auth::Credentials test_keys() {
    auth::Credentials keys;
    keys.add({"AKIDTEST", "key", {1}, true, true, {}});
    return keys;
}

engine::Options engine_options() {
    engine::Options options;
    options.directory = "data";
    options.founder = false;
    options.group.secret = std::string(32, 's');
    options.fatal = [](const Error& error) { FAIL(error.message); };
    options.send = [](const raft::Message&, const engine::JournalNote&) {};  // all are in sync
    return options;
}

/// Node 1, that forwards, with a client whose receive waits at the leader.
class Follower {
public:
    Follower(net::Loops& loops, const net::Certificates& certificates, const Leader& leader,
             broker::FormatVersion format)
        : format_(format), links_(loops, certificates, 1) {
        keyring_.replace(test_keys());
        auto patient = engine_options();
        patient.group.raft.election = 1h;  // this leader sends no heartbeats
        auto opened = engine::Engine::open(std::move(patient), disk_, clock_);
        REQUIRE(opened);
        engine_ = *std::move(opened);
        Router::Options options;
        options.links = &links_.links();
        router_.emplace(options, clock_, keyring_, *engine_);
        service_.emplace(server::ServiceOptions{}, clock_, *router_, figures_);
        api_.emplace(server::HttpApi::Options{}, keyring_, *service_);
        auto listener =
            net::Server::open(doors_, {}, [this](net::Request request, net::Responder answer) {
                api_->on_request(std::move(request), std::move(answer));
            });
        REQUIRE(listener);
        listener_ = *std::move(listener);
        links_.links().set_peers({{node(2), leader.address()}});
        CHECK(links_.diary.next() == "2 here");
        support::check_eventually("the node to follow", [&] { return follows(); });
    }
    ~Follower() {
        doors_.stop();
        engine_->stop();
    }

    client::Client& connect() {
        const auto address = "http://127.0.0.1:" + std::to_string(listener_->port());
        auto client = client::Client::open({.endpoints = address, .signer = {"AKIDTEST", "key"}});
        REQUIRE(client);
        return client_.emplace(*std::move(client));
    }
    void receive() {
        connect();
        received_ = std::async(std::launch::async, [this] {
            return client_->receive("orders", {.count = 1, .wait = 30s}).has_value();
        });
    }
    /// The listener knows it when this returns.
    void hang_up() {
        client_->cancel();
        CHECK_FALSE(received_.get());
        client_.reset();
        support::check_eventually("all connections to close",
                                  [&] { return listener_->counts().connections == 0; });
    }
    /// No answer of the leader is heard until `go`; none is when this returns.
    void hold_answers(const std::shared_future<void>& go) {
        std::promise<void> held;
        links_.links().call(node(2), Stream::calls, "hold", clock_.steady() + 10min,
                            [go, &held](const Result<std::string>&) {
                                held.set_value();
                                go.wait();
                            });
        held.get_future().wait();
    }

private:
    bool follows() {
        engine::EntryWriter writer(stamp_of(1), broker::oldest_format);
        std::string raise;
        broker::encode(broker::Command{{}, broker::RaiseFormat{format_, {}}}, raise);
        writer.add(raise);
        raft::Entry entry{{1}, {1}, raft::Kind::command, 0, make_blob(std::move(writer).take())};
        entry.chain = raft::chain_of(entry.kind, *entry.payload, 0);
        engine_->receive({node(2), node(1), raft::Term{1}, raft::Append{{}, {}, {entry}, {1}}},
                         clock_.wall(), {broker::latest_format, format_, 0, {}, {}, 0, {}});
        return engine_->leader() == node(2) && engine_->figures().group.format == format_ &&
               links_.links().figures().at(node(2))[1].counts.connected;
    }

    const broker::FormatVersion format_;
    const SystemClock clock_;
    support::Disk disk_;
    cluster::Keyring keyring_;
    metrics::Registry registry_;
    server::ApiFigures figures_{registry_};
    net::Loops doors_{1};
    std::unique_ptr<engine::Engine> engine_;
    std::optional<Router> router_;
    std::optional<server::Service> service_;
    std::optional<server::HttpApi> api_;
    Node links_;
    std::unique_ptr<net::Server> listener_;
    std::optional<client::Client> client_;
    std::future<bool> received_;
};

struct Cluster {
    explicit Cluster(broker::FormatVersion format)
        : follower(loops, certificates, leader, format) {}
    net::Certificates certificates;
    net::Loops loops{2};
    Leader leader{loops, certificates};
    Follower follower;
};

void go_away(broker::FormatVersion format) {
    Cluster here(format);
    here.follower.receive();
    CHECK(here.leader.diary.next() == "asked");
    WHEN("nothing has come for it") {
        here.follower.hang_up();
        CHECK(here.leader.diary.next() == "gone");
        CHECK_FALSE(here.leader.give(7));  // the leader keeps it
    }
    WHEN("a message is on its way to the node that it asked") {
        std::promise<void> go;
        here.follower.hold_answers(go.get_future().share());
        CHECK(here.leader.give(7));
        here.follower.hang_up();
        go.set_value();
        CHECK(here.leader.diary.next() == "gets back 7");
    }
}

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("the client of a forwarded receive goes away") { go_away(broker::latest_format); }
    SCENARIO("a node whose own state has an old format forwards a receive all the same") {
        go_away(broker::remainder_format);
    }
}
