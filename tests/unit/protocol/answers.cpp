// What a client reads: every field, its type, and its value.
#include <set>

#include "base/text.h"
#include "tests/unit/protocol/api.h"

namespace cmq::protocol {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t now_seconds = 1'700'000'000;

struct TestApiWithQueue : TestApi {
    explicit TestApiWithQueue(const std::string& attributes = "") {
        good("Action=CreateQueue&queueName=orders" + attributes);
    }
};

std::string send(TestApi& api, const std::string& more = "msgBody=hello") {
    return api.good("Action=SendMessage&queueName=orders&" + more)["msgId"];
}

Json receive(TestApi& api) { return api.good("Action=ReceiveMessage&queueName=orders"); }

bool is_digits(const Json& value) {
    return value.is_string() && parse_digits(value.get<std::string>()).has_value();
}

std::vector<std::string> keys(const std::string& text) {
    std::vector<std::string> names;
    const auto answer = nlohmann::ordered_json::parse(text);
    for (const auto& [name, value] : answer.items()) names.push_back(name);
    return names;
}

}  // namespace

TEST_SUITE("unit/protocol") {
    SCENARIO("every answer begins with code, message and requestId") {
        TestApi api;
        CHECK(api.answer_to("Action=DeleteQueue&queueName=none") ==
              R"({"code":4440,"message":"(10100)queue is not existed, or deleted",)"
              R"("requestId":"4711"})");
        api.good("Action=CreateQueue&queueName=orders");
        CHECK(api.answer_to("Action=ClearQueue&queueName=orders") ==
              R"({"code":0,"message":"","requestId":"4711"})");
    }

    SCENARIO("clientRequestId comes back, as a number when it is one") {
        TestApi api;
        const auto echo = [&api](const std::string& id) {
            return api.json("Action=ListQueue&clientRequestId=" + id)["clientRequestId"];
        };
        CHECK(echo("42") == Json(42));
        CHECK(echo("18446744073709551615") == Json(18446744073709551615u));
        CHECK(echo("18446744073709551616") == Json("18446744073709551616"));
        CHECK(echo("-1") == Json("-1"));
        CHECK(echo("a-b%22c") == Json("a-b\"c"));
        CHECK(echo("%ff") == Json("\xef\xbf\xbd"));
        CHECK_FALSE(api.json("Action=ListQueue&clientRequestId=").contains("clientRequestId"));
        CHECK_FALSE(api.json("Action=ListQueue").contains("clientRequestId"));
        CHECK(api.json("Action=Nonsense&clientRequestId=9")["clientRequestId"] == 9);
        CHECK(api.json("clientRequestId=9")["clientRequestId"] == 9);
    }

    SCENARIO("a new queue has an id of its own, always the same") {
        TestApi api;
        std::set<std::string> ids;
        for (int n = 0; n < 300; ++n) {
            const std::string id =
                api.good("Action=CreateQueue&queueName=q" + std::to_string(n))["queueId"];
            CHECK(id.size() == 14);
            CHECK(id.starts_with("queue-"));
            CHECK(id.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == id.npos);
            CHECK(ids.insert(id).second);
        }
        const auto first = api.good("Action=GetQueueAttributes&queueName=q0")["queueId"];
        CHECK(ids.contains(first.get<std::string>()));
    }

    SCENARIO("the attributes of a queue are all there, in seconds and whole numbers") {
        TestApiWithQueue api("&rewindSeconds=60&trace=true");
        send(api);
        api.now += 5s;
        const auto answer = api.good("Action=GetQueueAttributes&queueName=orders");
        const Json expected = {{"maxMsgHeapNum", 100'000'000},
                               {"pollingWaitSeconds", 0},
                               {"visibilityTimeout", 30},
                               {"maxMsgSize", 65'536},
                               {"msgRetentionSeconds", 345'600},
                               {"rewindSeconds", 60},
                               {"createTime", now_seconds},
                               {"lastModifyTime", now_seconds},
                               {"activeMsgNum", 1},
                               {"inactiveMsgNum", 0},
                               {"delayMsgNum", 0},
                               {"rewindMsgNum", 0},
                               {"rewindmsgNum", 0},
                               {"minMsgTime", now_seconds},
                               {"queueName", "orders"},
                               {"createUin", 0},
                               {"Bps", 52'428'800},
                               {"qps", 5'000},
                               {"tags", Json::array()},
                               {"transaction", 0},
                               {"trace", true}};
        for (const auto& [name, value] : expected.items()) {
            CAPTURE(name);
            CHECK(answer[name] == value);
            CHECK(answer[name].type() == Json::parse(value.dump()).type());
        }
        CHECK(answer["queueId"].is_string());
    }

    SCENARIO("both spellings of rewindMsgNum count what was deleted and is kept") {
        TestApiWithQueue api("&rewindSeconds=60");
        send(api);
        const std::string handle = receive(api)["receiptHandle"];
        api.good("Action=DeleteMessage&queueName=orders&receiptHandle=" + handle);
        const auto answer = api.good("Action=GetQueueAttributes&queueName=orders");
        CHECK(answer["rewindMsgNum"] == 1);
        CHECK(answer["rewindmsgNum"] == 1);
    }

    SCENARIO("set attributes are seen by the next get") {
        TestApiWithQueue api;
        api.good("Action=SetQueueAttributes&queueName=orders&visibilityTimeout=77");
        const auto answer = api.good("Action=GetQueueAttributes&queueName=orders");
        CHECK(answer["visibilityTimeout"] == 77);
        CHECK(answer["maxMsgSize"] == 65'536);
    }

    SCENARIO("lists are there when they are empty") {
        TestApi api;
        const auto answer = api.good("Action=ListQueue");
        CHECK(answer["totalCount"] == 0);
        CHECK(answer["queueList"] == Json::array());
        api.good("Action=CreateQueue&queueName=orders");
        CHECK(api.good("Action=PeekMessage&queueName=orders")["msgInfoList"] == Json::array());
    }

    SCENARIO("queues are listed by pages, and counted before paging") {
        TestApi api;
        for (int n = 0; n < 60; ++n)
            api.good("Action=CreateQueue&queueName=Queue" + std::to_string(100 + n));
        const auto first = api.good("Action=ListQueue");
        CHECK(first["totalCount"] == 60);
        CHECK(first["queueList"].size() == 20);
        CHECK(first["queueList"][0]["queueName"] == "Queue100");
        CHECK(first["queueList"][0]["queueId"].is_string());
        CHECK(api.good("Action=ListQueue&limit=1000")["queueList"].size() == 50);
        const auto last = api.good("Action=ListQueue&offset=55&limit=10");
        CHECK(last["totalCount"] == 60);
        CHECK(last["queueList"].size() == 5);
        const auto found = api.good("Action=ListQueue&searchWord=quEUE15");
        CHECK(found["totalCount"] == 10);
    }

    SCENARIO("a message comes back with the seven fields") {
        TestApiWithQueue api;
        const auto id = send(api, "msgBody=hello+world+%26%3D%2B/%E4%B8%AD%E6%96%87");
        CHECK(parse_digits(id));
        api.now += 2s;
        const auto answer = receive(api);
        CHECK(answer["msgBody"] == "hello world &=+/中文");
        CHECK(answer["msgId"] == id);
        CHECK(is_digits(answer["receiptHandle"]));
        CHECK(answer["enqueueTime"] == now_seconds);
        CHECK(answer["nextVisibleTime"] == now_seconds + 32);
        CHECK(answer["firstDequeueTime"] == now_seconds + 2);
        CHECK(answer["dequeueCount"] == 1);
        for (const auto* name :
             {"enqueueTime", "nextVisibleTime", "firstDequeueTime", "dequeueCount"})
            CHECK(answer[name].is_number_integer());
        api.now += 31s;
        const auto again = receive(api);
        CHECK(again["dequeueCount"] == 2);
        CHECK(again["firstDequeueTime"] == now_seconds + 2);
        CHECK(again["receiptHandle"] != answer["receiptHandle"]);
    }

    SCENARIO("a body may hold whatever JSON must escape") {
        TestApiWithQueue api;
        std::string body;
        for (char c = 0; c < 127; ++c) body += c;
        body += "\xe2\x80\xa8\xf0\x9f\x98\x80";  // line separator, an emoji
        send(api, "msgBody=" + form_encode(body));
        CHECK(receive(api)["msgBody"] == body);
    }

    SCENARIO("a body that is not UTF-8 comes as text with replacements, and as base64") {
        const std::string form =
            "Action=ReceiveMessage&queueName=q&Timestamp=1&Nonce=1&"
            "SecretId=s&Signature=x";
        auto parsed = parse({"POST", "/", "", "h", form});
        REQUIRE(parsed);
        const auto call = decode(*parsed, broker::Namespace{1});
        REQUIRE(call);
        const auto bytes = make_blob("a\xff\xfe z");
        const broker::Answer answer{broker::Reply{broker::Received{{broker::Delivery{}}}},
                                    {broker::Body{bytes, *bytes}}};
        const auto json = Json::parse(encode(*parsed, answer, {"1", {}}));
        CHECK(json["msgBody"] == "a\xef\xbf\xbd\xef\xbf\xbd z");
        CHECK(json["msgBodyBase64"] == base64_encode("a\xff\xfe z"));
    }

    SCENARIO("a batch keeps its order past the tenth, from 0 and from 1") {
        for (const int from : {0, 1}) {
            TestApiWithQueue api;
            std::string form = "Action=BatchSendMessage&queueName=orders";
            for (int n = 15; n >= 0; --n)
                form += "&msgBody." + std::to_string(n + from) + "=m" + std::to_string(n);
            const auto sent = api.good(form)["msgList"];
            REQUIRE(sent.size() == 16);
            const auto got =
                api.good("Action=BatchReceiveMessage&queueName=orders&numOfMsg=16")["msgInfoList"];
            REQUIRE(got.size() == 16);
            for (std::size_t n = 0; n < 16; ++n) {
                CHECK(got[n]["msgBody"] == "m" + std::to_string(n));
                CHECK(got[n]["msgId"] == sent[n]["msgId"]);
            }
        }
    }

    SCENARIO("a batch receive that finds nothing has no list") {
        TestApiWithQueue api;
        const auto text = api.answer_to("Action=BatchReceiveMessage&queueName=orders&numOfMsg=16");
        CHECK(keys(text) == std::vector<std::string>{"code", "message", "requestId"});
        CHECK(Json::parse(text)["message"] == "(10200)no message");
    }

    SCENARIO("a message is deleted once") {
        TestApiWithQueue api;
        send(api);
        const std::string form = "Action=DeleteMessage&queueName=orders&receiptHandle=" +
                                 receive(api)["receiptHandle"].get<std::string>();
        api.good(form);
        CHECK(api.answer_to(form) == R"({"code":4430,"message":"(10260)receipt handle is invalid",)"
                                     R"("requestId":"4711","outcome":"gone"})");
    }

    SCENARIO("a batch delete names the handles that failed, as they were written") {
        TestApiWithQueue api;
        send(api);
        const std::string good = receive(api)["receiptHandle"];
        const std::string prefix = "Action=BatchDeleteMessage&queueName=orders&receiptHandle.0=";
        const auto item = [](const std::string& handle, const char* outcome = "notHeld") {
            return Json{{"code", 4430},
                        {"message", "(10260)receipt handle is invalid"},
                        {"outcome", outcome},
                        {"receiptHandle", handle}};
        };
        WHEN("some fail") {
            const auto answer = api.json(prefix + "junk&receiptHandle.1=" + good +
                                         "&receiptHandle.2=0&receiptHandle.3=0" + good);
            THEN("the good one is gone, the others are told in order") {
                CHECK(answer["code"] == 6010);
                CHECK(answer["message"] == "(10150)delete message partially failed");
                CHECK(answer["errorList"] == Json{item("junk"), item("0"), item("0" + good)});
                CHECK(api.good("Action=GetQueueAttributes&queueName=orders")["inactiveMsgNum"] ==
                      0);
            }
        }
        WHEN("one stands there twice") {
            const auto answer = api.json(prefix + good + "&receiptHandle.1=" + good);
            THEN("the second is a failure") {
                CHECK(answer["code"] == 6010);
                CHECK(answer["errorList"] == Json::array({item(good, "gone")}));
            }
        }
        WHEN("all fail") {
            const auto answer = api.json(prefix + "1&receiptHandle.1=2");
            THEN("the batch has failed") {
                CHECK(answer["code"] == 6020);
                CHECK(answer["message"] == "(10290)batch delete message failed");
                CHECK(answer["errorList"] == Json{item("1"), item("2")});
            }
        }
        WHEN("none fails") {
            const auto answer = api.good(prefix + good);
            THEN("there is no errorList") { CHECK_FALSE(answer.contains("errorList")); }
        }
    }

    SCENARIO("a message can be hidden for longer, or given back") {
        TestApiWithQueue api;
        send(api);
        const std::string form = "Action=ChangeMessageVisibility&queueName=orders&receiptHandle=" +
                                 receive(api)["receiptHandle"].get<std::string>() +
                                 "&visibilityTimeout=";
        CHECK(api.good(form + "100")["nextVisibleTime"] == now_seconds + 100);
        api.now += 99s;
        CHECK(api.json("Action=ReceiveMessage&queueName=orders")["code"] == 7000);
        api.good(form + "0");
        CHECK(receive(api)["dequeueCount"] == 2);
    }

    SCENARIO("peek shows every phase and changes nothing") {
        TestApiWithQueue api("&rewindSeconds=600");
        for (const auto* body : {"deleted", "hidden", "ready"})
            send(api, "msgBody=" + std::string(body));
        send(api, "msgBody=later&delaySeconds=60");
        const std::string handle = receive(api)["receiptHandle"];
        api.good("Action=DeleteMessage&queueName=orders&receiptHandle=" + handle);
        receive(api);
        const auto answer = api.good("Action=PeekMessage&queueName=orders&numOfMsg=100");
        CHECK_FALSE(answer.contains("nextSequence"));
        const auto& items = answer["msgInfoList"];
        REQUIRE(items.size() == 4);
        const char* phases[] = {"deleted", "inflight", "ready", "delayed"};
        for (std::size_t at = 0; at < 4; ++at) {
            CHECK(items[at]["phase"] == phases[at]);
            CHECK(items[at]["sequence"] == at);
            CHECK(items[at]["enqueueTime"] == now_seconds);
            CHECK(is_digits(items[at]["msgId"]));
        }
        CHECK(items[0]["rewindableUntil"] == now_seconds + 600);
        CHECK(items[1]["visibleTime"] == now_seconds + 30);
        CHECK(items[1]["dequeueCount"] == 1);
        CHECK_FALSE(items[2].contains("visibleTime"));
        CHECK(items[2]["msgBody"] == "ready");
        CHECK(items[2]["dequeueCount"] == 0);
        CHECK(items[3]["visibleTime"] == now_seconds + 60);

        const auto page = api.good("Action=PeekMessage&queueName=orders&numOfMsg=2");
        CHECK(page["nextSequence"] == 2);
        const auto rest =
            api.good("Action=PeekMessage&queueName=orders&numOfMsg=2&startSequence=2");
        CHECK(rest["msgInfoList"][0]["sequence"] == 2);
        const auto delayed = api.good("Action=PeekMessage&queueName=orders&phase=delayed");
        REQUIRE(delayed["msgInfoList"].size() == 1);
        CHECK(delayed["msgInfoList"][0]["msgBody"] == "later");
    }

    SCENARIO("a dedupId makes a send that is repeated take effect once") {
        TestApiWithQueue api;
        const auto first = send(api, "msgBody=x&dedupId=d");
        CHECK(send(api, "msgBody=x&dedupId=d") == first);
        CHECK(send(api, "msgBody=x&dedupId=e") != first);
        CHECK(api.good("Action=GetQueueAttributes&queueName=orders")["activeMsgNum"] == 2);
    }

    SCENARIO("a send is refused until the queue has the one that it follows") {
        TestApiWithQueue api;
        const std::string second = "msgBody=y&dedupId=e&follows=d";
        CHECK(api.json("Action=SendMessage&queueName=orders&" + second)["message"] ==
              "(10350)parameter follows value or length is out of range");
        send(api, "msgBody=x&dedupId=d&follows=");
        send(api, second);
        CHECK(api.good("Action=GetQueueAttributes&queueName=orders")["activeMsgNum"] == 2);
    }

    SCENARIO("a rewind takes seconds and milliseconds") {
        for (const std::string time : {"1700000000", "1700000000000"}) {
            TestApiWithQueue api("&rewindSeconds=600");
            send(api);
            const std::string handle = receive(api)["receiptHandle"];
            api.good("Action=DeleteMessage&queueName=orders&receiptHandle=" + handle);
            api.good("Action=RewindQueue&queueName=orders&startConsumeTime=" + time);
            CHECK(receive(api)["msgBody"] == "hello");
        }
    }

    SCENARIO("a look at a rewind counts what would come back, from a time or a message on") {
        TestApiWithQueue api("&rewindSeconds=600");
        const std::string id = send(api);
        const std::string handle = receive(api)["receiptHandle"];
        api.good("Action=DeleteMessage&queueName=orders&receiptHandle=" + handle);
        for (const auto& to :
             {std::string("startConsumeTime=1700000000"), "startMessageId=" + id}) {
            const auto peeked = api.good("Action=PeekRewind&queueName=orders&" + to);
            CHECK(peeked["rewindMsgNum"] == 1);
        }
        const auto peeked = api.good("Action=PeekRewind&queueName=orders&startMessageId=" + id);
        CHECK(peeked["startConsumeTime"] == 1'700'000'000'123);
    }

    SCENARIO("a route query answers the addresses that it is given") {
        TestApi api;
        api.tcp_addresses = {"10.0.0.1:9000", "10.0.0.2:9000"};
        for (const std::string query :
             {"QueryQueueRoute&queueName=whatever", "QueryTopicRoute&topicName=whatever"})
            CHECK(api.good("Action=" + query)["addr"] == Json{"10.0.0.1:9000", "10.0.0.2:9000"});
    }
}

}  // namespace cmq::protocol
