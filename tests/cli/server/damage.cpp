// Damage on disk, as a person meets it: the broker refuses to start and says where; verify finds
// it; repair says what it would give up, and does it only when told to.

#include <doctest/doctest.h>
#include <signal.h>

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>
#include <string>

#include "engine/storage/checkpoint.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/process.h"
#include "tests/support/remedy.h"

using namespace cmq;
using namespace cmq::support;
namespace fs = std::filesystem;

namespace {

std::string lines(int count) {
    std::string text;
    for (int at = 0; at < count; ++at) text += "message " + std::to_string(at) + '\n';
    return text;
}

void flip_bits(const fs::path& file, std::streamoff at, std::string_view masks) {
    std::fstream bytes(file, std::ios::in | std::ios::out | std::ios::binary);
    for (const char mask : masks) {
        bytes.seekg(at);
        const char byte = static_cast<char>(bytes.get() ^ mask);
        bytes.seekp(at++);
        bytes.put(byte);
    }
    REQUIRE(bytes.good());
}

void flip_bit(const fs::path& file, std::streamoff at) { flip_bits(file, at, "\1"); }

void damage_sector(const fs::path& file, std::streamoff at) {
    flip_bits(file, at / 512 * 512, std::string(512, '\1'));
}

/// Flips the bits of the polynomial of CRC-32C, which leaves that checksum as it is, and one more.
void damage_like_one_bit(const fs::path& file, std::streamoff at) {
    flip_bits(file, at, "\xf1\x76\xec\x05\x01\x01");
}

void write_zeros(const fs::path& file, std::size_t at, std::size_t count) {
    std::fstream bytes(file, std::ios::in | std::ios::out | std::ios::binary);
    bytes.seekp(static_cast<std::streamoff>(at));
    bytes << std::string(count, '\0');
    REQUIRE(bytes.good());
}

/// What is behind it was never written to.
std::streamoff middle_of_content(const fs::path& file) {
    return static_cast<std::streamoff>(read_file(file).find_last_not_of('\0') / 2);
}

using Ids = std::set<std::string>;

Ids ids_in(const std::string& lines) {
    std::istringstream in(lines);
    return {std::istream_iterator<std::string>(in), {}};
}

/// Of 300 messages, sent in batches.
Ids send_some(const Broker& broker) {
    REQUIRE(broker.cmq({"queue", "create", "orders"}).status == 0);
    Ids sent;
    for (int batch = 0; batch < 5; ++batch)
        sent.merge(ids_in(broker.cmq({"send", "orders", "--lines"}, lines(60)).out));
    REQUIRE(sent.size() == 300);
    return sent;
}

/// `word` lies in a page that holds nothing else, and is therefore written only once.
Ids send_large(const Broker& broker, const std::string& word) {
    const std::string padding(20'000, '.');
    return ids_in(broker.cmq({"send", "orders", padding + word + padding}).out);
}

/// In the background, so that a broker that does start fails the test instead of blocking it.
void check_start_is_refused(const Broker& broker) {
    const auto data = broker.data().string();
    const auto start =
        broker.cmq({"serve", "--dev", "--background", "--port", "0", "--data", data});
    CHECK_MESSAGE(start.err.find("cmq repair") != std::string::npos, start.err);
    if (start.status == 0) broker.cmq({"stop", "--data", data});
}

/// Verify, repair, verify and start, as a person does it. The ids of messages that were named as
/// lost.
Ids repair(Broker& broker) {
    const auto data = broker.data().string();
    const auto verified = broker.cmq({"verify", data});
    CHECK(verified.status == 1);
    CHECK_MESSAGE(verified.out.find("damage: ") != std::string::npos, verified.out);

    const auto planned = broker.cmq({"repair", data, "-o", "json"});
    CHECK(planned.status == 1);
    CHECK_MESSAGE(planned.err.find("nothing was changed") != std::string::npos, planned.err);
    CHECK(broker.cmq({"verify", data}).with_status({1}).out == verified.out);

    const auto repaired = broker.cmq({"repair", data, "--apply"});
    CHECK_MESSAGE(repaired.status == 0, repaired.out << repaired.err);
    const auto sound = broker.cmq({"verify", data});
    CHECK_MESSAGE(sound.status == 0, sound.out);
    CHECK(broker.cmq({"repair", data}).out == "nothing to repair\n");
    for (const auto& file : fs::recursive_directory_iterator(broker.data() / "log"))
        CHECK((file.status().permissions() & fs::perms::others_all) == fs::perms::none);
    broker.restart();

    Ids lost;
    const auto plan = nlohmann::json::parse(planned.out);
    for (const auto& queue : plan.at("given_up"))
        for (const auto& id : queue.at("message_ids")) lost.insert(id.get<std::string>());
    CHECK(plan.at("lost_entries") == 0);
    if (lost.empty()) return lost;
    auto shown = nlohmann::json::parse(broker.cmq({"queue", "show", "orders", "-o", "json"}).out);
    CHECK(shown["dropped_by_reason"]["damage"] >= lost.size());  // earlier repairs count, too
    return lost;
}

/// All that were sent are received, but those that were named.
void check_all_there(const Broker& broker, Ids sent, const Ids& lost) {
    const auto received = broker.cmq({"receive", "orders", "--drain", "-o", "template={id}"});
    CHECK_MESSAGE(received.status == 0, received.err);
    for (const auto& id : ids_in(received.out)) CHECK(sent.erase(id) + lost.count(id) == 1);
    CHECK(sent == lost);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a trace file holds up no stop, and its damage is reported") {
        Broker broker;
        REQUIRE(broker.cmq({"queue", "create", "orders", "--trace", "on"}).status == 0);
        const auto send = [&] {
            const auto ids = ids_in(broker.cmq({"send", "orders", "body"}).out);
            REQUIRE(ids.size() == 1);
            return *ids.begin();
        };
        auto id = send();
        await("the trace of the message", [&] { return broker.cmq({"trace", id}).status == 0; });
        auto file = fs::directory_iterator(broker.data() / "track")->path();
        file.replace_extension(".db");
        {
            auto reader = store::Database::open(file, nullptr, store::Access::read_only);
            REQUIRE(reader);
            REQUIRE(reader->run("PRAGMA busy_timeout=60000; BEGIN; SELECT * FROM event"));
            id = send();
            broker.stop();
        }
        broker.restart();
        CHECK(broker.cmq({"trace", id}).status == 0);

        id = send();
        CHECK(broker.cmq({"trace", id}).status == 0);
        fs::remove(file);  // while the broker has it open
        id = send();
        CHECK(broker.cmq({"trace", id}).status == 0);

        file.replace_filename("2020-01-01T00.db");
        for (const auto* content : {"", "this is not a database"}) {
            std::ofstream(file) << content;
            const auto refused = broker.cmq({"trace", id});
            CHECK(refused.status == 12);
            CHECK_MESSAGE(refused.err.find("2020-01-01T00.db") != std::string::npos, refused.err);
        }
        fs::remove(file);
        CHECK(broker.cmq({"trace", id}).status == 0);
    }

    SCENARIO("a broker on damaged files says where, serves nothing, and names the remedy") {
        Broker broker;
        send_some(broker);
        broker.kill();
        const auto wal = broker.data() / "log" / "1.seg-wal";
        flip_bit(wal, middle_of_content(wal));
        const auto refused = broker.cmq({"serve", "--dev", "--data", broker.data().string(),
                                         "--port", "0", "--port-file", "p"});
        CHECK(refused.status == 1);
        CHECK_MESSAGE(refused.err.find("1.seg-wal") != std::string::npos, refused.err);
        const auto remedy = "cmq repair " + broker.data().string();
        CHECK_MESSAGE(refused.err.find(remedy) != std::string::npos, refused.err);
    }

    SCENARIO("verify names the damaged file once, and its advice can be pasted into a shell") {
        Broker broker;
        send_some(broker);
        broker.kill();
        const auto data = broker.directory() / "my data";
        fs::rename(broker.data(), data);
        auto file = data / "log" / "1.seg";
        SUBCASE("the last commit") {
            file += "-wal";
            const auto last = read_file(file).rfind("message 59");
            flip_bit(file, static_cast<std::streamoff>(last));
        }
        SUBCASE("the database beside it") { flip_bit(file, 100); }
        const auto verified = broker.cmq({"verify", data.string()}).with_status({1});
        INFO(verified.out, verified.err);
        CHECK(verified.out.starts_with("damage: " + file.string() + " at byte "));
        CHECK(verified.out.find(file.string()) == verified.out.rfind(file.string()));
        CHECK(verified.out.find("SELECT") == std::string::npos);
        CHECK(verified.err.ends_with("cmq repair '" + data.string() + "'\n"));
    }

    SCENARIO("damage to a body file that misleads only the reading of single entries is repaired") {
        Broker broker;
        auto sent = send_some(broker);
        for (int large = 0; large < 5; ++large)
            sent.merge(ids_in(broker.cmq({"send", "orders", "-"}, lines(4'000)).out));
        broker.kill();
        const auto wal = broker.data() / "log" / "1.seg-wal";
        flip_bit(wal, middle_of_content(wal));
        REQUIRE(repair(broker).empty());  // which turns the segment into a body file
        broker.kill();
        const auto body = broker.data() / "log" / "1.body";
        SUBCASE("it claims a pointer map, which files of release 0.6.0 lack") {
            auto database = store::Database::open(body, nullptr, store::Access::read_write);
            REQUIRE(database.value().run("PRAGMA auto_vacuum=NONE; VACUUM"));
            constexpr std::streamoff auto_vacuum_byte = 55;
            flip_bit(body, auto_vacuum_byte);
        }
        SUBCASE("its pointer map, the second page, is damaged") { write_zeros(body, 8'192, 512); }
        REQUIRE(repair(broker).empty());
        check_all_there(broker, sent, {});
    }

    SCENARIO("a flipped bit in any file costs no message") {
        const auto no_magic = [](const fs::path&) { return std::streamoff{1}; };
        const auto in_queue_row = [](const fs::path& file) {
            return static_cast<std::streamoff>(read_file(file).find("orders"));
        };
        const std::pair<std::string, std::streamoff (*)(const fs::path&)> places[] = {
            {"log/1.seg-wal", middle_of_content},
            {"log/1.seg", no_magic},
            {"state/0001.db", in_queue_row},
            {"node.db", no_magic}};
        for (const auto& [file, place] : places) {
            CAPTURE(file);
            Broker broker;
            const auto sent = send_some(broker);
            broker.stop();
            const auto path = broker.data() / file;
            flip_bit(path, place(path));
            const auto lost = repair(broker);
            CHECK(lost.empty());
            check_all_there(broker, sent, lost);
        }
    }

    SCENARIO("a broker that cannot tell who it is does not take itself for a new one") {
        Broker broker;
        const auto sent = send_some(broker);
        broker.kill();
        SUBCASE("node.db is empty") { fs::resize_file(broker.data() / "node.db", 0); }
        SUBCASE("node.db is gone, and of the log only a WAL is left") {
            for (const auto* lost : {"node.db", "log/1.seg"}) fs::remove(broker.data() / lost);
        }
        check_start_is_refused(broker);
        const auto verified = broker.cmq({"verify", broker.data().string()}).with_status({1});
        CHECK_MESSAGE(verified.out.find("node.db: ") != std::string::npos, verified.out);
        check_all_there(broker, sent, repair(broker));
    }

    SCENARIO("whichever file has a flipped bit, the broker starts, if need be after a repair") {
        Broker broker;
        REQUIRE(broker.cmq({"queue", "create", "orders"}).status == 0);
        std::vector<fs::path> files;
        for (const auto& file : fs::recursive_directory_iterator(broker.data()))
            if (file.is_regular_file() && file.path().filename() != "headroom")  // has no content
                files.push_back(file.path());
        REQUIRE(files.size() > 10);
        for (const auto& file : files) {
            CAPTURE(file.string());
            const auto sent = ids_in(broker.cmq({"send", "orders", "--lines"}, lines(20)).out);
            REQUIRE(sent.size() == 20);
            broker.stop();
            if (fs::exists(file) && !fs::is_empty(file)) flip_bit(file, middle_of_content(file));
            if (broker.cmq({"verify", broker.data().string()}).status == 0) {
                broker.restart();
                check_all_there(broker, sent, {});
            } else {
                check_all_there(broker, sent, repair(broker));
            }
        }
    }

    SCENARIO("a log that does not know its end any more costs no message") {
        Broker broker;
        const auto sent = send_some(broker);
        broker.stop();
        for (const auto copy : {4, 4100}) flip_bit(broker.data() / "log" / "mark", copy);
        const auto lost = repair(broker);
        CHECK(lost.empty());
        check_all_there(broker, sent, lost);
    }

    SCENARIO("a log that has lost its only segment and its mark is not taken for a new one") {
        Broker broker;
        const auto sent = send_some(broker);
        broker.stop();
        const auto log = broker.data() / "log";
        const auto lose = [&](const char* wal) {
            fs::resize_file(log / wal, 0);
            fs::remove(log / "mark");
        };
        SUBCASE("the state tells") {
            lose("1.seg-wal");
            CHECK(repair(broker) == sent);
        }
        SUBCASE("only a body file tells") {
            flip_bit(log / "1.seg-wal", middle_of_content(log / "1.seg-wal"));
            REQUIRE(repair(broker).empty());
            broker.stop();
            lose("2.seg-wal");
            fs::remove_all(broker.data() / "state");
            check_start_is_refused(broker);
            check_all_there(broker, sent, repair(broker));
        }
        SUBCASE("the segment has lost its beginning, and looks as if it was never used") {
            write_zeros(log / "1.seg-wal", 0, 4096);
            fs::remove(log / "mark");
            SUBCASE("with the state") {}
            SUBCASE("without it") { fs::remove_all(broker.data() / "state"); }
            check_start_is_refused(broker);
            CHECK(repair(broker).empty());
            check_all_there(broker, sent, {});
        }
    }

    SCENARIO("a log without its mark may have lost its end: repair says so, and skips ids") {
        Broker broker;
        auto sent = send_some(broker);
        const auto wal = broker.data() / "log" / "1.seg-wal";
        const auto lost = broker.cmq({"send", "orders", "the last one"}).out;
        broker.kill();
        const auto bytes = read_file(wal);
        const auto last = bytes.find("the last one");
        write_zeros(wal, last, bytes.size() - last);
        fs::remove(broker.data() / "log" / "mark");
        const auto plan = broker.cmq({"repair", broker.data().string()}).with_status({1}).out;
        CHECK_MESSAGE(plan.find("missing from the end of the log") != std::string::npos, plan);
        REQUIRE(broker.cmq({"repair", broker.data().string(), "--apply"}).status == 0);
        broker.restart();
        const auto next = broker.cmq({"send", "orders", "the next one"}).out;
        CHECK(next != lost);
        sent.merge(ids_in(next));
        check_all_there(broker, sent, {});
    }

    SCENARIO("a broker that has lost its log and its state is not taken for a new one") {
        Broker broker;
        const auto sent = send_some(broker);
        broker.stop();
        fs::remove_all(broker.data() / "log");
        SUBCASE("the state is gone") { fs::remove_all(broker.data() / "state"); }
        SUBCASE("the state is empty") { fs::resize_file(broker.data() / "state/0001.db", 0); }
        SUBCASE("the state is no database") { std::ofstream(broker.data() / "state/0001.db") << 1; }
        check_start_is_refused(broker);
        const auto plan = broker.cmq({"repair", broker.data().string()}).with_status({1}).out;
        CHECK_MESSAGE(plan.find("gives up all queues and messages") != std::string::npos, plan);
        repair(broker);
        for (const auto& id : send_some(broker)) CHECK_FALSE(sent.contains(id));
    }

    SCENARIO("ids and handles that were lost with the end of the log are not given out again") {
        Broker broker;
        send_some(broker);
        broker.stop();
        const auto lease_new = [&](const std::string& queue) {
            REQUIRE(broker.cmq({"queue", "create", queue}).status == 0);
            REQUIRE(broker.cmq({"send", queue, "new"}).status == 0);
            const auto received = broker.cmq({"receive", queue, "--no-ack", "-o", "json"});
            return nlohmann::json::parse(received.out).at("messages").at(0);
        };
        broker.restart();
        const auto lost = lease_new("late");
        broker.kill();
        fs::resize_file(broker.data() / "log" / "1.seg-wal", 0);
        REQUIRE(broker.cmq({"repair", broker.data().string(), "--apply"}).status == 0);
        broker.restart();
        const auto leased = lease_new("late");
        CHECK(leased.at("id") != lost.at("id"));
        CHECK(broker.cmq({"delete", "late", lost.at("handle")}).status != 0);
        CHECK(broker.cmq({"delete", "late", leased.at("handle")}).status == 0);
    }

    SCENARIO("a damaged sector costs the messages in it, and they are named") {
        Broker broker;
        auto sent = send_some(broker);
        const auto large = send_large(broker, "middle");
        sent.merge(Ids(large));
        sent.merge(ids_in(broker.cmq({"send", "orders", "the last one"}).out));
        broker.stop();
        const auto wal = broker.data() / "log" / "1.seg-wal";
        const auto at = static_cast<std::streamoff>(read_file(wal).find("middle"));
        SUBCASE("all of it") { damage_sector(wal, at); }
        SUBCASE("so that it looks like one bit") { damage_like_one_bit(wal, at); }
        CHECK(repair(broker) == large);
        check_all_there(broker, sent, large);
    }

    SCENARIO("a large message is given up if nothing confirms the correction of a bit") {
        Broker broker;
        auto sent = send_some(broker);
        const auto before = send_large(broker, "before");
        const auto after = send_large(broker, "after");
        sent.merge(ids_in(broker.cmq({"send", "orders", "the last one"}).out));
        broker.stop();
        const auto wal = broker.data() / "log" / "1.seg-wal";
        damage_sector(wal, static_cast<std::streamoff>(read_file(wal).find("before")));
        REQUIRE(repair(broker) == before);
        broker.stop();
        const auto body = broker.data() / "log" / "1.body";
        damage_like_one_bit(
            body, static_cast<std::streamoff>(read_file(body).rfind(std::string(99, '.'))));
        CHECK(repair(broker) == after);
        check_all_there(broker, sent, {});
    }

    SCENARIO("a damaged sector costs nothing if a later commit has written its page again") {
        Broker broker;
        const auto sent = send_some(broker);
        broker.stop();
        const auto wal = broker.data() / "log" / "1.seg-wal";
        damage_sector(wal, static_cast<std::streamoff>(read_file(wal).find("message 30")));
        CHECK(repair(broker).empty());
        check_all_there(broker, sent, {});
    }

    SCENARIO("a state that SQLite cannot open is made anew from the log") {
        Broker broker;
        const auto sent = send_some(broker);
        broker.stop();
        damage_sector(broker.data() / "state" / "0001.db", 0);
        const auto lost = repair(broker);
        CHECK(lost.empty());
        check_all_there(broker, sent, lost);
    }

    SCENARIO("a state that is gone is damage, and is made anew from the log") {
        Broker broker;
        const auto sent = send_some(broker);
        broker.stop();
        broker.restart();
        broker.stop();
        fs::remove_all(broker.data() / "state");
        check_all_there(broker, sent, repair(broker));
    }

    SCENARIO("a damaged row that a running broker meets ends it, and repair mends that") {
        Broker broker;
        const auto sent = send_some(broker);
        broker.stop();
        const auto state = broker.data() / "state" / "0001.db";
        const auto blocks = [&] {  // a byte of their rows: read when a message is received
            for (auto at = std::streamoff{4096 + 300};; at += 50) {
                REQUIRE(at < static_cast<std::streamoff>(fs::file_size(state)));
                flip_bit(state, at);
                const auto found =
                    broker.cmq({"verify", broker.data().string()}).with_status({0, 1}).out;
                if (found.find(": row 3/1/") != std::string::npos) return at;
                flip_bit(state, at);
            }
        }();
        CAPTURE(blocks);
        const auto served = broker.start_cmq({"serve", "--dev", "--data", broker.data().string(),
                                              "--port", "0", "--port-file", "p"});
        REQUIRE(broker.cmq({"health", "--wait", "60s"}).status == 0);
        CHECK(broker.cmq({"receive", "orders", "--drain"}).status != 0);
        served->signal(SIGTERM);  // if it had not ended by itself
        const auto ended = served->finish();
        CHECK(ended.status == 1);
        CHECK_MESSAGE(ended.err.find("cmq repair " + broker.data().string()) != std::string::npos,
                      ended.err);
        const auto lost = repair(broker);
        CHECK(lost.empty());
    }

    SCENARIO("a state that does not belong to the log beside it is damage") {
        Broker broker;
        REQUIRE(broker.cmq({"queue", "create", "orders"}).status == 0);
        broker.kill();
        const auto data = broker.directory() / "data";
        REQUIRE(broker.cmq({"verify", data.string()}).status == 0);
        {
            const auto files = store::system_files();
            auto state = engine::CheckpointWriter::open(*files, data / "state" / "0001.db");
            REQUIRE(state);
            REQUIRE(state->write(
                {{raft::Index{4321}, raft::Term{1}, 1}, {{raft::NodeId{1}}, {}}, {}, {}}));
        }
        const auto verified = broker.cmq({"verify", data.string()});
        CHECK(verified.status == 1);
        const auto state = (data / "state" / "0001.db").string();
        CHECK_MESSAGE(verified.out.find("damage: " + state) != std::string::npos, verified.out);
        CHECK_MESSAGE(verified.out.find("written at entry 4321") != std::string::npos,
                      verified.out);
    }

    SCENARIO("a backup lacks only the message that nobody can read, and names it; so does doctor") {
        Broker broker;
        REQUIRE(broker.cmq({"queue", "create", "orders"}).status == 0);
        REQUIRE(broker.cmq({"queue", "create", "large", "--max-message-size", "1MiB"}).status == 0);
        REQUIRE(broker.cmq({"send", "orders", "intact"}).status == 0);
        const auto id = broker.cmq({"send", "orders", "to be damaged"}).out;
        const std::string large(1 << 20, 'x');
        for (int sent = 0; sent < 70; ++sent)  // the first file of the log is full then
            REQUIRE(broker.cmq({"send", "large"}, large).status == 0);
        REQUIRE(broker.cmq({"queue", "purge", "large", "--yes"}).status == 0);
        await("the first segment to be sealed",
              [&] { return !fs::exists(broker.data() / "log/1.seg-wal"); },
              {.pause_max = std::chrono::milliseconds{1}});
        broker.stop();
        for (const auto& file : fs::directory_iterator(broker.data() / "log")) {
            const auto at =
                file.is_regular_file() ? read_file(file).find("to be damaged") : std::string::npos;
            if (at != std::string::npos) flip_bit(file, static_cast<std::streamoff>(at));
        }
        broker.restart();

        const auto backups = (broker.directory() / "backups").string();
        const auto backup = broker.cmq({"backup", backups});
        CHECK_MESSAGE(backup.status == 10, backup.err);
        CHECK(backup.err.find(id.substr(0, id.size() - 1) + " of queue orders") !=
              std::string::npos);
        CHECK(broker.cmq({"verify", backup.out.substr(0, backup.out.size() - 1)}).status == 0);

        CHECK(broker.cmq({"receive", "orders", "--drain"}).out == "intact\n");
        CHECK(broker.cmq({"receive", "orders"}).status == 4);
        const auto found = broker.cmq({"doctor"}).with_status({1});
        CHECK_MESSAGE(found.out.find("messages-damaged") != std::string::npos, found.out);
        cmq::support::OnCall{broker.options()}.cure("messages-damaged");
    }

    SCENARIO("a second broker on the same directory names the first") {
        Broker broker;
        const auto second =
            broker.cmq({"serve", "--dev", "--data", (broker.directory() / "data").string(),
                        "--port", "0", "--port-file", (broker.directory() / "p").string()});
        CHECK(second.status == 9);
        CHECK_MESSAGE(second.err.find("in use by process") != std::string::npos, second.err);
        const auto advice = "cmq stop --data " + broker.data().string() + ")";
        CHECK_MESSAGE(second.err.find(advice) != std::string::npos, second.err);
    }
}
