// `cmq send --csv` on files as people save them, with a worker that prints the columns.
#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

struct TableQueue {
    using Options = std::vector<std::string>;
    Broker broker;

    TableQueue() {
        good(broker.cmq({"queue", "create", "q", "--results", "on", "--max-message-size", "1KiB"}));
    }
    Outcome send(const std::string& file, Options options = {}) const {
        options.insert(options.begin(), {"send", "q", "--csv"});
        return broker.cmq(options, file);
    }
    Outcome work(const std::string& second = "{2}") const {
        return broker.cmq({"receive", "q", "--drain", "--replace", "--csv", "--", "printf",
                           "[%s] [%s]\n", "{1}", second});
    }
};

std::string as_utf16(const std::string& ascii) {
    std::string text = "\xff\xfe";
    for (const char c : ascii) text += {c, '\0'};
    return text;
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("send --csv gives the same jobs however the table was saved") {
        const TableQueue queue;
        const std::string tabs = "file\ttitle\r\na.jpg\tParis\r\n\t\r\nb.jpg\tRome, day 2\r\n";
        const std::vector<std::pair<std::string, std::string>> files{
            {"file,title\r\na.jpg,Paris\r\n,\r\nb.jpg,\"Rome, day 2\"\r\n,\r\n", ""},
            {"\xef\xbb\xbf\"file\",\"title\"\n\"a.jpg\",\"Paris\"\n\"b.jpg\",\"Rome, day 2\"", ""},
            {"\n \nfile, title\ra.jpg , Paris\r\rb.jpg, \"Rome, day 2\"\r", ""},
            {",title,\na.jpg,Paris,\nb.jpg,\"Rome, day 2\",\n", ""},
            {"sep=|\r\nfile|title\r\na.jpg|Paris\r\nb.jpg|Rome, day 2\r\n", ""},
            {"file;title\na.jpg;Paris\n;\nb.jpg;Rome, day 2\n", ";"},
            {"file;title\na.jpg;Paris\n;\nb.jpg;Rome, day 2\n", ""},
            {"file|title\na.jpg|Paris\nb.jpg|Rome, day 2\n", ""},
            {tabs, ""},
            {tabs, "\\t"},
            {as_utf16(tabs), "\t"}};
        for (const auto& file : files) {
            INFO(file.first);
            TableQueue::Options options{"--skip-header"};
            if (!file.second.empty()) options.push_back("--colsep=" + file.second);
            CHECK(count(good(queue.send(file.first, options)).out, "\n") == 2);
            const auto worked = good(queue.work());
            CHECK(worked.out == "[a.jpg] [Paris]\n[b.jpg] [Rome, day 2]\n");
            CHECK(worked.err.empty());
        }
        CHECK(has(good(queue.send("a,b\n,\n\n,\n")).err, "skipped 2 empty rows"));
        CHECK(good(queue.send("file,title\n", {"--skip-header"})).out.empty());
        CHECK(good(queue.send("")).out.empty());
    }

    TEST_CASE("a cell keeps its line breaks, quotes, separators and quoted blanks") {
        const TableQueue queue;
        for (const std::string end : {"\n", "\r\n"}) {
            good(queue.send("a.jpg,\"Ann Lee" + end + "12 High Street, Flat 3" + end +
                            "Leeds\"\r\n"));
            CHECK(good(queue.work()).out == "[a.jpg] [Ann Lee\n12 High Street, Flat 3\nLeeds]\n");
        }
        good(queue.send("a;b|c,\" 5\"\" \"\n", {"--colsep", ","}));
        const auto worked = good(queue.work());
        CHECK(worked.out == "[a;b|c] [ 5\" ]\n");
        CHECK(worked.err.empty());
    }

    TEST_CASE("a named separator is never overruled, and a quote inside a cell is text") {
        const TableQueue queue;
        good(queue.send("12,50\r\n3,20\r\n", {"--colsep", ";"}));
        good(queue.send("sep=;\n4,10\n"));
        good(queue.send("one\n\"two; three\"\n"));
        CHECK(good(queue.work("x")).out ==
              "[12,50] [x]\n[3,20] [x]\n[4,10] [x]\n[one] [x]\n[two; three] [x]\n");
        good(queue.send("sku\tname\n1\t27\" screen\n2\t24\" screen\n", {"--skip-header"}));
        CHECK(good(queue.work()).out == "[1] [27\" screen]\n[2] [24\" screen]\n");
    }

    TEST_CASE("send --csv names the cause in a bad or ambiguous table, and sends nothing") {
        const TableQueue queue;
        struct Refused {
            std::string file, cause;
            TableQueue::Options options{};
        };
        const std::vector<Refused> all{
            {"a;1,5\nb;2,5\n", "--colsep ',' or --colsep ';'"},
            {"# export\na\tb\n", "line 2: the row has 2 columns, but line 1 has 1"},
            {"Paris\nRome, day 2\n", "line 2: the row has 2 columns"},
            {"a\n;\nb\n", "--colsep"},
            {"a,\"b\nc\"\nd,e,f\n", "line 3: the row has 3 columns, but line 1 has 2"},
            {"a,b\nc,\"d\ne,f\n", "line 2: column 2 has no closing quote"},
            {"a,b\nc,\"5\" disk\n", "line 2: column 2 has text after"},
            {"a,b\nc,Z\xfcrich\n", "line 2: the text is not UTF-8"},
            {std::string("PK\3\4\24\0", 6), "save a workbook as CSV"},
            {"a,b\nc," + std::string(1023, 'x'), "line 2: the row is larger than the queue's"},
            {"a,b\n" + std::string(15 << 20, ','), "line 2: the row is larger"},
            {"a,b\nc," + std::string(1021, 'x') + '"', "line 2: the row is larger"},
            {"Report;\nMarch;\nfile;title\na;b\n", "line 1: column 2", {"--skip-header"}},
            {std::string((16 << 20) + 1, '\n'), "the limit for --csv"},
            {"Report,\n,\nfile,title\na,b\n", "line 1: column 2 has no name", {"--skip-header"}},
            {"a|b\n", "matches the empty string", {"--colsep", "|"}},
            {"a.b\n", "line 1: --colsep matches all of the row's text", {"--colsep", "[a-z.]"}},
            {"a,b\n", "--csv < FILE", {"--lines"}},
            {"a,b\n", "--csv < FILE", {"--base64"}},
            {"a,b\nc\n", "line 2: the row has 1 column", {"--results"}},
            {"a,b\nc\n", "line 2: the row has 1 column", {"--results", "--ticket", "t"}}};
        for (const auto& one : all) {
            const auto sent = queue.send(one.file, one.options);
            INFO(one.cause, ": ", sent.err);
            CHECK(sent.status == 2);
            CHECK(has(sent.err, one.cause));
            CHECK(sent.out.empty());
        }
        CHECK(queue.broker.cmq({"send", "q", "--lines", "--skip-header"}, "a\nb\n").status == 2);
        CHECK(queue.work().status == 4);
        good(queue.send("c," + std::string(1022, 'x')));
        good(queue.send("one;cell\n", {"--colsep", ","}));
        good(queue.send("a.b\n.\n", {"--colsep", "\\."}));
    }

    TEST_CASE("the rows of a table are the jobs of a ticket") {
        const TableQueue queue;
        good(queue.send("file,title\na,\"x\ny\"\n,\nb,z\n",
                        {"--skip-header", "--results", "--ticket", "t", "--detach"}));
        good(queue.work());
        CHECK(good(queue.broker.cmq({"results", "q", "t"})).out == "[a] [x\ny]\n[b] [z]\n");
    }

    TEST_CASE("a worker skips an empty row, and its sender sees no failure") {
        const TableQueue queue;
        good(queue.broker.cmq({"send", "q", "--lines", "--results", "--ticket", "t", "--detach"},
                              "a,b\r\n,\r\nc,d\r\n"));
        CHECK(has(good(queue.work()).err, R"(skipped job ",": all columns are empty)"));
        CHECK(good(queue.broker.cmq({"results", "q", "t"})).out == "[a] [b]\n[c] [d]\n");
    }

    TEST_CASE("a column's name is refused before the first job") {
        const TableQueue queue;
        good(queue.send("a.jpg,Paris\r\n"));
        for (const auto* name :
             {"{file}", "--title={title}", "out/{title}.jpg", "{file name}.png"}) {
            const auto refused = queue.work(name);
            INFO(name, ": ", refused.err);
            CHECK(refused.status == 2);
            CHECK(has(refused.err, "{1} to {9999}"));
        }
        CHECK(good(queue.broker.cmq({"receive", "q", "-o", "template={receives}"})).out == "1\n");
        for (const std::string other : {"${HOME}/x", "/a/ {print}", "{ print }", "%{http_code}"}) {
            good(queue.send("a,b\n"));
            CHECK(good(queue.work(other)).out == "[a] [" + other + "]\n");
        }
    }
}
