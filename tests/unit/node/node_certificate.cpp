// A node's certificate is replaced before it ends, by the node itself.
#include "node/identity/node_certificate.h"

#include <doctest/doctest.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "node/identity/setup.h"
#include "tests/support/temporary.h"

namespace {

using namespace cmq;
using std::chrono::days;

Stamp now() { return SystemClock().wall(); }

/// The directory of a node that joined `ago`.
struct Member {
    support::TemporaryDirectory directory;
    std::unique_ptr<store::Files> files = store::system_files();
    net::Identity authority;
    std::string key = net::make_key().value();
    node::Issuing issuing{{std::string(32, 'c'), 131'073}, directory.path(), {}, {}};

    explicit Member(std::chrono::milliseconds ago) {
        const auto made = net::make_authority("test CA", now() - days{1'000});
        REQUIRE(made);
        authority = *made;
        directory.write("identity/ca.pem", authority.certificate);
        directory.write("identity/ca_key.pem", authority.key);
        directory.write("identity/node_key.pem", key);
        directory.write("identity/node.pem", issued(now() - ago));
    }
    std::string issued(Stamp when) const {
        const auto request = net::make_request(key);
        const auto chain = net::sign_request(authority, *request, issuing.name, when);
        REQUIRE(chain);
        return *chain;
    }
    std::filesystem::path file() const { return directory.path() / "identity/node.pem"; }
    Result<net::PeerCredentials> credentials() {
        return node::peer_credentials(*files, issuing, now());
    }
};

constexpr days life{818};  // from the day of issue

}  // namespace

TEST_SUITE("unit/node") {
    SCENARIO("a certificate that has more than a month is used as it is") {
        Member member(life - days{31});
        const auto before = support::read_file(member.file());
        const auto credentials = member.credentials();
        REQUIRE(credentials);
        CHECK(credentials->certificate == before);
        CHECK(credentials->key == member.key);
        CHECK(support::read_file(member.file()) == before);
    }

    SCENARIO("one that ends within a month, has ended, or is of the future, is issued again") {
        for (const auto ago : {life - days{29}, life + days{1}, days{-2}}) {
            CAPTURE(ago.count());
            Member member(ago);
            const auto credentials = member.credentials();
            REQUIRE(credentials);
            const auto validity = net::validity(credentials->certificate);
            REQUIRE(validity);
            CHECK(validity->from <= now());
            CHECK(validity->until > now() + life - days{1});
            const auto tls = net::PeerTls::make(*credentials);
            REQUIRE(tls);
            CHECK((*tls)->name() == member.issuing.name);
            CHECK(support::read_file(member.file()) == credentials->certificate);
            struct stat about {};
            REQUIRE(stat(member.file().c_str(), &about) == 0);
            CHECK((about.st_mode & 0777) == 0600);
            const auto again = member.credentials();
            REQUIRE(again);
            CHECK(again->certificate == credentials->certificate);
        }
    }

    SCENARIO("one that cannot be renewed stays in use for as long as it is valid") {
        for (const auto ago : {life - days{1}, life + days{1}}) {
            Member member(ago);
            std::filesystem::create_directory(member.file().string() + ".new");
            const auto credentials = member.credentials();
            REQUIRE(credentials.has_value() == (ago < life));
            if (credentials) CHECK(credentials->certificate == support::read_file(member.file()));
        }
    }

    SCENARIO("a founder's is issued at each start, for a key that stays") {
        Member member(days{1});
        std::filesystem::remove(member.file());
        const auto without = member.credentials();
        REQUIRE_FALSE(without);
        CHECK(without.error().message.find("cluster.ca_key") != std::string::npos);
        member.issuing.ca_file = member.directory.path() / "identity/ca.pem";
        member.issuing.ca_key_file = member.directory.path() / "identity/ca_key.pem";
        const auto credentials = member.credentials();
        REQUIRE(credentials);
        const auto tls = net::PeerTls::make(*credentials);
        REQUIRE(tls);
        CHECK_FALSE(std::filesystem::exists(member.file()));
        const auto again = member.credentials();
        REQUIRE(again);
        CHECK(again->certificate != credentials->certificate);
        CHECK((*net::PeerTls::make(*again))->key() == (*tls)->key());
        THEN("it is drawn when there is none, and nobody else reads it") {
            const auto file = member.directory.path() / "identity/node_key.pem";
            std::filesystem::remove(file);
            const auto drawn = member.credentials();
            REQUIRE(drawn);
            CHECK(drawn->key != credentials->key);
            CHECK(support::read_file(file) == drawn->key);
            struct stat about {};
            REQUIRE(stat(file.c_str(), &about) == 0);
            CHECK((about.st_mode & 0777) == 0600);
        }
    }

    SCENARIO("what a node knew of the others is there at its next start") {
        const support::TemporaryDirectory directory;
        const auto files = store::system_files();
        const broker::DirectoryView known{
            LogIndex{77},
            {{broker::NodeId{65'537}, "a:3", "https://a:0", "west", std::string(32, '\xff')},
             {broker::NodeId{131'073}, "b:3", "https://b:0", "", ""}}};
        REQUIRE(node::write_nodes(*files, directory.path(), known));
        CHECK(node::read_nodes(*files, directory.path()) == known);
        WHEN("the previous release wrote it") {
            directory.write("nodes", "65537 a:3 https://a:0 west\n131073 b:3 https://b:0 \n");
            auto old = known;
            old.as_of = {};
            old.nodes[0].key.clear();
            CHECK(node::read_nodes(*files, directory.path()) == old);
        }
    }

    SCENARIO("what is no certificate is told, and not replaced") {
        Member member(days{1});
        member.directory.write("identity/node.pem", "damaged");
        const auto refused = member.credentials();
        REQUIRE_FALSE(refused);
        CHECK(refused.error().code == Code::invalid);
        CHECK(support::read_file(member.file()) == "damaged");
    }
}
