// The load of `cmq bench` in the JSON protocol of SQS, with Signature Version 4, on one thread.
//
//     sqs_load PORT QUEUE SENDERS RECEIVERS WINDOW BATCH SECONDS BYTES
//
// The queue must exist; CMQ_SECRET_ID and CMQ_SECRET_KEY_FILE name the key. Each sender pipelines
// WINDOW requests of BATCH messages on its connection. Each receiver keeps as many long polls
// outstanding, and deletes what it gets over a second connection. Any refusal ends the run. Prints
// the keys of `cmq bench -o json` that the tables need.

#include <charconv>
#include <ctime>
#include <deque>
#include <fstream>
#include <optional>
#include <utility>

#include "base/hash.h"
#include "base/text.h"
#include "tests/bench/load_client.h"
#include "wire/signature.h"

namespace {

using namespace cmq::bench;
using cmq::auth::Digest;
using cmq::auth::HmacKey;

constexpr auto npos = std::string_view::npos;
constexpr int stamp_bytes = 20;  // A body begins with the time of its send, in decimal.

struct Options {
    std::string port, queue;
    unsigned senders, receivers, window, batch;
    Seconds time;
    std::size_t body_bytes;
};

std::string variable(const char* name) {
    const char* value = std::getenv(name);
    if (value == nullptr) die(std::string(name) + " is not set");
    return value;
}

/// Writes signed requests. The signing key is derived once a day, and the time once a second.
class Signer {
public:
    explicit Signer(const std::string& port)
        : host_("127.0.0.1:" + port), key_id_(variable("CMQ_SECRET_ID")) {
        const auto path = variable("CMQ_SECRET_KEY_FILE");
        std::ifstream file(path);
        if (!(file >> secret_)) die("no key in " + path);
    }

    void write(Link& link, std::string_view action, std::string_view body) {
        refresh();
        constexpr std::string_view names = "host;x-amz-date;x-amz-target";
        text_.assign("POST\n/\n\nhost:").append(host_).append("\nx-amz-date:").append(time_);
        text_.append("\nx-amz-target:AmazonSQS.").append(action).append("\n\n").append(names);
        text_.append("\n").append(cmq::hex_sha256(body));
        const auto signature =
            key_->mac({"AWS4-HMAC-SHA256\n", time_, "\n", scope_, "\n", cmq::hex_sha256(text_)});
        auto& out = link.out;
        out.append("POST / HTTP/1.1\r\nHost: ").append(host_);
        out.append("\r\nContent-Type: application/x-amz-json-1.0\r\nX-Amz-Date: ").append(time_);
        out.append("\r\nX-Amz-Target: AmazonSQS.").append(action);
        out.append("\r\nAuthorization: AWS4-HMAC-SHA256 Credential=").append(key_id_).append("/");
        out.append(scope_).append(", SignedHeaders=").append(names).append(", Signature=");
        out.append(cmq::hex_encode(signature)).append("\r\nContent-Length: ");
        out.append(std::to_string(body.size())).append("\r\n\r\n").append(body);
    }

private:
    void refresh() {
        const auto now = std::time(nullptr);
        if (std::exchange(second_, now) == now) return;
        std::tm parts{};
        std::array<char, 32> text{};
        time_.assign(text.data(), std::strftime(text.data(), text.size(), "%Y%m%dT%H%M%SZ",
                                                gmtime_r(&now, &parts)));
        const auto date = time_.substr(0, 8);
        if (scope_.starts_with(date)) return;
        scope_ = date + "/us-east-1/sqs/aws4_request";
        key_ = HmacKey("AWS4" + secret_, Digest::sha256)
                   .derived({date, "us-east-1", "sqs", "aws4_request"});
    }

    std::string host_, key_id_, secret_;
    std::time_t second_ = 0;
    std::string time_, scope_, text_;
    std::shared_ptr<const HmacKey> key_;
};

/// Returns the decimal number that `text` begins with.
std::int64_t number_at(std::string_view text) {
    std::int64_t value = 0;
    if (std::from_chars(text.data(), text.data() + text.size(), value).ec != std::errc{})
        die("no number in an answer: " + std::string(text.substr(0, 80)));
    return value;
}

/// Takes the next response from `link` and returns its body; nothing while it is incomplete.
std::optional<std::string_view> take_response(Link& link) {
    const auto in = link.in();
    const auto header_bytes = in.find("\r\n\r\n");
    if (header_bytes == npos) return {};
    constexpr std::string_view field = "\r\nContent-Length: ";
    const auto at = in.substr(0, header_bytes).find(field);
    if (at == npos) die("a response has no Content-Length");
    const auto length = static_cast<std::size_t>(number_at(in.substr(at + field.size())));
    const auto body = in.substr(header_bytes + 4, length);
    if (body.size() < length) return {};
    if (!in.starts_with("HTTP/1.1 200")) die("the broker refuses: " + std::string(body));
    link.use(header_bytes + 4 + length);
    return body;
}

/// Returns the strings that follow `key`, such as `"Body":"`, in compact JSON. The strings of this
/// load have no quotes in them.
std::vector<std::string_view> values_of(std::string_view json, std::string_view key) {
    std::vector<std::string_view> values;
    // Searching for the key's first letter, not for its quote, stops less often.
    for (auto at = json.find(key.substr(1)); at != npos; at = json.find(key.substr(1), at)) {
        const bool is_whole_key = at > 0 && json[at - 1] == '"';
        at += key.size() - 1;
        if (is_whole_key) values.push_back(json.substr(at, json.find('"', at) - at));
    }
    return values;
}

class Load {
public:
    explicit Load(Options options)
        : options_(std::move(options)),
          signer_(options_.port),
          filler_(options_.body_bytes - stamp_bytes, 'x'),
          prefix_(R"({"QueueUrl":")" + queue_url() + "\",") {
        for (unsigned at = 0; at < options_.senders; ++at) add(Role::sends);
        for (unsigned at = 0; at < options_.receivers; ++at) {
            auto& receives = add(Role::receives);
            auto& deletes = add(Role::deletes);
            receives.partner = &deletes;
            deletes.partner = &receives;
        }
    }

    /// Receivers go on until the last send is acknowledged; waiting polls are then abandoned.
    Report run() && {
        begin_ = Steady::now();
        end_ = begin_ + std::chrono::duration_cast<Steady::duration>(options_.time);
        for (auto& client : clients_) fill(client);
        while (sends_ > 0)
            for (const auto& event : poller_.wait()) serve(clients_[event.data.u64]);
        return std::move(report_);
    }

private:
    enum class Role { sends, receives, deletes };
    struct Request {
        Steady::time_point begun;
        std::size_t messages;
    };
    struct Client {
        Client(const std::string& port, Role its_role) : link(port), role(its_role) {}
        Link link;
        Role role;
        Client* partner = nullptr;  // the other connection of a receiver
        std::deque<Request> outstanding;
    };

    std::string queue_url() {
        Link link(options_.port);
        signer_.write(link, "GetQueueUrl", R"({"QueueName":")" + options_.queue + "\"}");
        link.write();
        for (;; link.wait())
            if (const auto answer = take_response(link)) {
                const auto urls = values_of(*answer, R"("QueueUrl":")");
                if (urls.empty()) die("no QueueUrl in " + std::string(*answer));
                return std::string(urls.front());
            }
    }

    Client& add(Role role) {
        auto& client = clients_.emplace_back(options_.port, role);
        poller_.add(client.link.socket(), clients_.size() - 1, EPOLLIN | EPOLLOUT | EPOLLET);
        return client;
    }

    void serve(Client& client) {
        client.link.read();
        while (const auto answer = take_response(client.link)) {
            if (client.outstanding.empty()) die("a response without a request");
            const auto request = client.outstanding.front();
            client.outstanding.pop_front();
            if (client.role == Role::receives)
                remove(*client.partner, *answer);
            else
                count(client.role, request, *answer);
        }
        fill(client);
        if (client.partner != nullptr) fill(*client.partner);
    }

    void count(Role role, const Request& request, std::string_view answer) {
        if (answer.find("SenderFault") != npos) die("the broker refuses: " + std::string(answer));
        const auto now = Steady::now();
        if (role == Role::deletes) {
            report_.deleted += request.messages;
            report_.delete_time = now - begin_;
            return;
        }
        --sends_;
        report_.sent += request.messages;
        report_.send.add(now - request.begun);
        report_.send_time = now - begin_;
    }

    /// As in `cmq bench`, a receiver polls no more while its window of deletes is full.
    void fill(Client& client) {
        const auto has_room = [&](const Client& one) {
            return one.outstanding.size() < options_.window;
        };
        while (client.role == Role::sends && has_room(client) && Steady::now() < end_) send(client);
        while (client.role == Role::receives && has_room(client) && has_room(*client.partner))
            receive(client);
        client.link.write();
    }

    void send(Client& client) {
        auto stamp = std::to_string(Steady::now().time_since_epoch().count());
        stamp.insert(0, stamp_bytes - stamp.size(), '0');
        ++sends_;
        write(client, "SendMessage", options_.batch, [&](std::size_t) {
            body_.append(R"("MessageBody":")").append(stamp).append(filler_).append("\"");
        });
    }

    void receive(Client& client) {
        body_.assign(prefix_).append(R"("WaitTimeSeconds":1,"MaxNumberOfMessages":)");
        body_.append(std::to_string(options_.batch)).append("}");
        signer_.write(client.link, "ReceiveMessage", body_);
        client.outstanding.push_back({});
    }

    /// Deletes the messages in `answer`, which is that of a receive.
    void remove(Client& client, std::string_view answer) {
        const auto now = Steady::now().time_since_epoch();
        const auto bodies = values_of(answer, R"("Body":")");
        const auto handles = values_of(answer, R"("ReceiptHandle":")");
        if (bodies.size() != handles.size()) die("a message has no body or no receipt handle");
        for (const auto body : bodies) {
            if (body.size() != options_.body_bytes) die("a message is not of this run");
            report_.delivery.add(now - Steady::duration(number_at(body)));
        }
        if (handles.empty()) return;
        write(client, "DeleteMessage", handles.size(), [&](std::size_t at) {
            body_.append(R"("ReceiptHandle":")").append(handles[at]).append("\"");
        });
    }

    /// Writes `action`, or its batch form. `add_entry` appends the members of one entry to body_.
    template <class AddEntry>
    void write(Client& client, std::string action, std::size_t entries, AddEntry add_entry) {
        body_ = prefix_;
        if (options_.batch == 1) {
            add_entry(0);
        } else {
            action += "Batch";
            body_ += R"("Entries":[)";
            for (std::size_t at = 0; at < entries; ++at) {
                body_.append(R"({"Id":")").append(std::to_string(at)).append("\",");
                add_entry(at);
                body_ += at + 1 < entries ? "}," : "}]";
            }
        }
        body_ += '}';
        client.outstanding.push_back({Steady::now(), entries});
        signer_.write(client.link, action, body_);
    }

    const Options options_;
    Signer signer_;
    const std::string filler_, prefix_;  // of each message, and of each request
    std::string body_;                   // of the request that is being written
    Poller poller_;
    std::deque<Client> clients_;
    Steady::time_point begin_, end_;
    std::size_t sends_ = 0;  // outstanding requests of all senders
    Report report_;
};

}  // namespace

int main(int count, char** words) {
    if (count != 9) die("usage: sqs_load PORT QUEUE SENDERS RECEIVERS WINDOW BATCH SECONDS BYTES");
    Load({words[1], words[2], count_argument("SENDERS", words[3], 1, 256),
          count_argument("RECEIVERS", words[4], 0, 256),
          count_argument("WINDOW", words[5], 1, 1024), count_argument("BATCH", words[6], 1, 10),
          Seconds(number_argument("SECONDS", words[7], 0, 3600)),
          count_argument("BYTES", words[8], stamp_bytes, 100'000)})
        .run()
        .print();
    return 0;
}
