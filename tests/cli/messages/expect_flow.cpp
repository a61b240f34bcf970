// The table with which a failed `cmq expect` shows where the messages went.
#include <doctest/doctest.h>

#include <regex>

#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

constexpr auto flow_seed = R"(
queues:
  billing:
  out:
  failed:
  jobs: {max_receives: 1, dead_letter: failed}
  steps.fifo: {fifo: true}
topics:
  shop:
    subscriptions:
      paid: {to: "queue:billing", filter_policy: '{"type": ["paid"]}'}
)";

/// `sqs NAME=VALUE...` calls SQS or SNS, and ignores the answer as a careless program would.
constexpr auto sqs_script = R"(
import os, sys, urllib.error, urllib.parse, urllib.request
form = urllib.parse.urlencode([tuple(word.split("=", 1)) for word in sys.argv[1:]]).encode()
try:
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(os.environ["AT"], form, 20)
except urllib.error.HTTPError:
    pass
)";

class FlowTest {
public:
    FlowTest() {
        files_.write("sqs.py", sqs_script);
        REQUIRE(broker.cmq({"apply", files_.write("seed.yaml", flow_seed).string()}).status == 0);
    }

    /// Returns the command that runs `script` with `cmq` and `sqs` defined.
    std::vector<std::string> program(const std::string& script) const {
        return {"/bin/sh", "-ec",
                "export AT=" + broker.http() + "; cmq() { \"$0\" \"$@\"; }; sqs() { " + python() +
                    ' ' + (files_.path() / "sqs.py").string() + " \"$@\"; }; " + script,
                cmq_binary()};
    }
    void prepare(const std::string& script) const {
        const auto outcome = run(program(script), broker.options());
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
    }

    /// Runs `script` under an expectation that fails. Returns the error output with single blanks.
    std::string failure(const std::string& script, std::vector<std::string> words = {"out"}) const {
        const auto report = files_.path() / "report.xml";
        words.insert(words.begin(), {"expect", "--within", "0s", "--junit", report.string()});
        words.emplace_back("--");
        for (const auto& word : program(script)) words.push_back(word);
        const auto outcome = broker.cmq(words);
        INFO(outcome.err);
        CHECK(outcome.status == 11);
        const auto start = outcome.err.find("LAST ERROR");
        REQUIRE(start != std::string::npos);
        CHECK(start == outcome.err.rfind("LAST ERROR"));
        const auto rows = outcome.err.substr(start, outcome.err.size() - start - 1);
        CHECK(has(read_file(report), std::regex_replace(rows, std::regex("\""), "&quot;")));
        return std::regex_replace(outcome.err, std::regex(" +"), " ");
    }

    Broker broker;

private:
    TemporaryDirectory files_;
};

void check_rows(const std::string& output, const std::vector<std::string>& rows) {
    for (const auto& row : rows) CHECK_MESSAGE(has(output, "\n " + row), row, " in\n", output);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a failure names the subscription whose filter rejected a message") {
        const FlowTest test;
        const std::string publish =
            "sqs Action=Publish TopicArn=arn:aws:sns:us-east-1:000000000000:shop Message=a "
            "MessageAttributes.entry.1.Name=type MessageAttributes.entry.1.Value.DataType=String "
            "MessageAttributes.entry.1.Value.StringValue=";
        const std::string filter = R"( did not match filter policy {"type": ["paid"]})";
        check_rows(test.failure(publish + "payed", {"billing"}),
                   {"topic shop 1 1 0 the last message that nobody took had type=\"payed\"\n",
                    "subscription shop.paid 0 1 0 0 0 0 0" + filter + '\n',
                    "queue billing 0 0 0 0 0 0 0\n"});
        check_rows(test.failure(publish + "paid; " + publish + "Paid; cmq subscribe shop late",
                                {"billing", "--count", "2", "--strict", "--quiet-period", "1ms"}),
                   {"topic shop 2 1 0 ", "subscription shop.paid 1 1 0 0 1 0 0" + filter,
                    "queue billing 1 0 0 0 0 0 1\n"});
        const auto totals = test.failure("true");
        CHECK(has(totals, "no message arrived during the run"));
        check_rows(totals, {"subscription shop.paid 1 2 0 0 1 0 0" + filter});
        CHECK_FALSE_MESSAGE(has(totals, "shop.late"), totals);
        const auto watched = test.failure(publish + "x", {"--topic", "shop", "--count", "2"});
        CHECK_FALSE(std::regex_search(watched, std::regex("subscription shop\\.(?!paid|late)")));
    }

    SCENARIO("a failure shows the message that nobody took, to a key that may peek at the topic") {
        const FlowTest test;
        test.prepare(
            R"(cmq topic create news; cmq subscribe news a --tag a; cmq subscribe news b --tag b
            cmq subscribe news big --filter-policy '{"n":[6,7,9]}' --filter-scope body)");
        const auto output = test.failure(
            R"(cmq publish news '{"n":1}' --tag c || [ $? = 3 ]
            printf '{"n":%s}\n' 6 2 | cmq publish news --lines --tag b; cmq publish news '{"n":9}' --tag a)",
            {"--topic", "news", "--tag", "a", "--count", "2"});
        for (const std::string text :
             {"did not match tag a\n", "did not match tag b\n", "had tag c, and the body {\"n\":1}",
              "\n watcher of news 1 3 "})
            CHECK_MESSAGE(has(output, text), text, " in\n", output);
        CHECK_FALSE(has(output, "live-"));
        const auto narrow =
            run(test.program(
                    "set -- $(cmq key create narrow --allow peek:out --allow inspect:news "
                    "-o 'template={secret_id} {secret_key}'); "
                    "unset CMQ_SECRET_KEY_FILE; export CMQ_SECRET_ID=$1 CMQ_SECRET_KEY=$2; "
                    "cmq expect out --within 0s"),
                test.broker.options())
                .with_status({11});
        CHECK_MESSAGE(has(narrow.err, "did not match tag a\n"), narrow.err);
        CHECK_FALSE(has(narrow.err, "tag c"));
    }

    SCENARIO("a failure names a deduplication id that was reused") {
        const FlowTest test;
        check_rows(test.failure("for body in a b; do sqs Action=SendMessage MessageBody=$body "
                                "QueueUrl=$AT/000000000000/steps.fifo MessageGroupId=g "
                                "MessageDeduplicationId=order-1; done",
                                {"steps.fifo", "--count", "2"}),
                   {"queue steps.fifo 1 0 1 0 0 0 1 reused deduplication id order-1\n"});
    }

    SCENARIO("a failure names the queue whose deletes failed, however they did") {
        const FlowTest test;
        const std::string receive = "cmq send billing a; sqs Action=ReceiveMessage " +
                                    std::string("QueueUrl=$AT/000000000000/billing; ");
        const std::string remove = "sqs QueueUrl=$AT/000000000000/billing Action=DeleteMessage";
        check_rows(test.failure(receive + remove + " ReceiptHandle=the-message-id"),
                   {"queue billing 1 0 0 1 0 0 1 delete refused: The input receipt handle"});
        check_rows(test.failure(receive + remove +
                                "Batch DeleteMessageBatchRequestEntry.1.Id=a "
                                "DeleteMessageBatchRequestEntry.1.ReceiptHandle=b"),
                   {"queue billing 1 1 0 0 1 0 0 2 delete refused: The input receipt handle"});
        check_rows(test.failure(receive + "! cmq delete billing 12345"),
                   {"queue billing 2 1 0 0 1 0 0 3 delete failed: the receipt handle is invalid"});
        check_rows(test.failure(receive + "cmq chaos --fail-next 1 --action DeleteMessage; "
                                          "cmq delete billing 12345 || true"),
                   {"queue billing 3 1 0 0 1 0 0 4 "});
        CHECK(has(test.failure("true"), "delete refused: a fault of cmq chaos"));
        CHECK_FALSE(has(good(test.broker.cmq({"doctor"})).out, "refused"));
    }

    SCENARIO("a failure names the webhook that answered 404") {
        const FlowTest test;
        Process hook{{python(), "tests/cli/hook.py"}};
        const auto to = " --to http://127.0.0.1:" + hook.read_line() + "/missing";
        test.prepare("cmq topic create news; cmq subscribe news again" + to +
                     "; cmq subscribe news final --final-4xx on" + to);
        const auto output = test.failure("cmq publish news a; cmq clock freeze; cmq wait");
        CHECK_MESSAGE(std::regex_search(
                          output, std::regex("subscription news.again 1 0 0 "
                                             "[1-9]\\d* 0 0 1 answered with HTTP status 404\n")),
                      output);
        check_rows(output, {"subscription news.final 1 0 0 1 0 0 0 answered with HTTP status 404; "
                            "dropped: its last attempt failed"});
    }

    SCENARIO("a failure shows failed jobs, refusals, and what was there before") {
        const FlowTest test;
        test.prepare("cmq send jobs a; cmq send jobs b; ! cmq send earlier c");
        const auto output = test.failure(
            "cmq receive jobs -- sh -c 'exit 3' || true; cmq receive jobs; ! cmq send typo d");
        check_rows(output,
                   {"BEFORE ARRIVED", "queue jobs 2 0 0 0 2 1 1 0 exit status 3\n",
                    "queue failed 0 1 0 0 0 0 0 1\n", "queue typo - - - - - - - - send refused: "});
        CHECK_FALSE(has(output, "earlier"));
        check_rows(test.failure(""
                                "cmq queue delete billing --yes; cmq queue create billing; "
                                "cmq send billing b"),
                   {"queue billing - - - - - - 1"});
    }

    SCENARIO("the flow table has only what the key may see") {
        const FlowTest test;
        test.prepare(
            "cmq send jobs a; cmq send billing b; cmq receive jobs -- sh -c 'exit 3' || "
            "true; ! cmq send typo c");
        const auto key =
            test.broker.cmq({"key", "create", "narrow", "--allow", "peek:out", "--allow",
                             "inspect:jobs", "-o", "template={secret_id} {secret_key}"});
        REQUIRE_MESSAGE(key.status == 0, key.err);
        const auto outcome = run(
            test.program("set -- " + key.out +
                         "unset CMQ_SECRET_KEY_FILE; export CMQ_SECRET_ID=$1 CMQ_SECRET_KEY=$2; "
                         "cmq expect out --within 0s"),
            test.broker.options());
        CHECK(outcome.status == 11);
        CHECK_MESSAGE(has(outcome.err, "queue jobs"), outcome.err);
        for (const auto* hidden : {"billing", "failed", "typo", "exit status"})
            CHECK_FALSE_MESSAGE(has(outcome.err, hidden), outcome.err);
    }
}
