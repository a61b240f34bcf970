// The load of `make bench-peers` on brokers that are not ours: RabbitMQ over AMQP 0-9-1, NATS
// JetStream over its text protocol, and Valkey over RESP. One thread, and one write for all that is
// due to a connection.
//
//     peer_load amqp|amqps|nats|valkey PORT SENDERS RECEIVERS OUTSTANDING ACKNOWLEDGED SECONDS
//     BYTES
//
// Makes a queue with three copies and deletes it at the end. OUTSTANDING messages of each
// connection wait for their confirmation, and so many are with each receiver; AMQP acknowledges up
// to ACKNOWLEDGED of them at once. Prints the keys of `cmq bench -o json` that the table needs.
// Bodies are JSON, and amqps is AMQP with TLS.

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "tests/bench/load_client.h"

namespace {

using namespace cmq::bench;

/// What the broker says. The views point into what the link has read.
struct Event {
    enum class Kind { confirmed, delivered, other } kind = Kind::other;
    std::size_t bytes = 0;         // its length on the wire
    std::uint64_t number = 0;      // the message that is confirmed, counted from 1 on each link
    bool with_all_before = false;  // those of lower numbers, too
    std::string_view body;         // its beginning, at least
    std::string_view receipt;      // what an acknowledgement names
    std::string_view answer;       // must be written back
};

class Protocol {
public:
    virtual ~Protocol() = default;
    virtual void open(Link& link) = 0;

    struct Ports {
        std::string senders, receivers;  // of the nodes that lead
    };
    /// `in_flight` is for all receivers together.
    virtual Ports make_queue(Link& link, unsigned in_flight) = 0;
    virtual void remove_queue(Link& link) = 0;

    virtual void begin_to_send(Link& link) = 0;
    virtual void begin_to_receive(Link& link, unsigned in_flight) = 0;
    virtual void send(Link& link, std::uint64_t number, std::string_view body) = 0;
    virtual void acknowledge(Link& link, std::string_view receipt) = 0;
    /// Nothing while it is not complete.
    virtual std::optional<Event> next(std::string_view in) const = 0;
    Event await(Link& link) const {
        for (;; link.wait())
            if (const auto event = next(link.in())) return *event;
    }
};

/// An integer in network order.
template <class Integer>
std::string number(Integer value) {
    std::string bytes(sizeof value, 0);
    for (auto at = sizeof value; at-- > 0; value = static_cast<Integer>(value >> 4 >> 4))
        bytes[at] = static_cast<char>(value & 0xff);
    return bytes;
}
std::uint64_t number_in(std::string_view bytes) {
    std::uint64_t value = 0;
    for (const auto byte : bytes) value = value << 8 | static_cast<unsigned char>(byte);
    return value;
}

class Amqp final : public Protocol {
public:
    enum class Tls { no, yes };

    Amqp(std::string port, Tls tls, std::string queue, std::size_t body_bytes)
        : tls_(tls), port_(std::move(port)), queue_(std::move(queue)) {
        const auto persistent = number<std::uint16_t>(0x1000) + '\2';
        const auto properties = number<std::uint16_t>(60) + number<std::uint16_t>(0) +
                                number<std::uint64_t>(body_bytes) + persistent;
        before_body_ = method(1, basic_publish, none + short_text("") + short_text(queue_) + '\0') +
                       frame('\2', 1, properties);
    }

    void open(Link& link) override {
        if (tls_ == Tls::yes) link.start_tls();
        link.out = std::string("AMQP\0\0\11\1", 8);
        ask(link, {}, connection_start);
        const std::string login("\0guest\0guest", 12);
        ask(link,
            method(0, connection_start + 1,
                   table("") + short_text("PLAIN") + long_text(login) + short_text("en_US")),
            connection_tune);
        // one channel, no heartbeats
        const auto tuned = number<std::uint16_t>(1) + number(frame_bytes_max) + none;
        link.out = method(0, connection_tune + 1, tuned);
        ask(link, method(0, connection_open, short_text("/") + short_text("") + '\0'),
            connection_open + 1);
        ask(link, method(1, channel_open, short_text("")), channel_open + 1);
    }

    /// The node that a quorum queue is declared at leads it.
    Ports make_queue(Link& link, unsigned) override {
        const auto options = short_text("x-queue-type") + 'S' + long_text("quorum") +
                             short_text("x-quorum-initial-group-size") + 'I' +
                             number<std::uint32_t>(3);
        ask(link, method(1, queue_declare, none + short_text(queue_) + durable + table(options)),
            queue_declare + 1);
        return {port_, port_};
    }
    void remove_queue(Link& link) override {
        ask(link, method(1, queue_delete, none + short_text(queue_) + '\0'), queue_delete + 1);
    }

    void begin_to_send(Link& link) override {
        ask(link, method(1, confirm_select, std::string(1, '\0')), confirm_select + 1);
    }
    void begin_to_receive(Link& link, unsigned in_flight) override {
        const auto most = number<std::uint32_t>(0) + number(static_cast<std::uint16_t>(in_flight));
        ask(link, method(1, basic_qos, most + '\0'), basic_qos + 1);
        const auto who = short_text(queue_) + short_text("");
        ask(link, method(1, basic_consume, none + who + '\0' + table("")), basic_consume + 1);
    }

    void send(Link& link, std::uint64_t, std::string_view body) override {
        link.out += before_body_;
        while (!body.empty()) {
            const auto part = body.substr(0, frame_bytes_max - frame_overhead);
            link.out.append("\3\0\1", 3).append(number(static_cast<std::uint32_t>(part.size())));
            link.out.append(part).push_back(frame_end);
            body.remove_prefix(part.size());
        }
    }
    /// With those delivered before.
    void acknowledge(Link& link, std::string_view receipt) override {
        link.out += method(1, basic_ack, std::string(receipt) + '\1');
    }

    std::optional<Event> next(std::string_view in) const override {
        const auto first = frame_in(in);
        if (!first) return {};
        Event event;
        event.bytes = first->bytes;
        if (first->type != 1) return event;
        const auto what = number_in(first->payload.substr(0, 4));
        const auto rest = first->payload.substr(4);
        if (what == connection_close || what == channel_close || what == basic_nack)
            die("RabbitMQ refuses: " + std::string(rest));
        if (what == basic_ack) {
            event.kind = Event::Kind::confirmed;
            event.number = number_in(rest.substr(0, 8));
            event.with_all_before = rest[8] != 0;
        }
        if (what != basic_deliver) return event;
        // A frame for its properties follows, and then those of its body.
        const auto properties = frame_in(in.substr(event.bytes));
        if (!properties) return {};
        event.bytes += properties->bytes;
        for (auto left = number_in(properties->payload.substr(4, 8)); left > 0;) {
            const auto part = frame_in(in.substr(event.bytes));
            if (!part) return {};
            if (event.body.empty()) event.body = part->payload;
            event.bytes += part->bytes;
            left -= part->payload.size();
        }
        event.kind = Event::Kind::delivered;
        event.receipt = rest.substr(1 + static_cast<unsigned char>(rest[0]), 8);
        return event;
    }

private:
    // class and method, as they stand in a frame; many are followed by their reply
    static constexpr std::uint32_t connection_start = 10 << 16 | 10,
                                   connection_tune = 10 << 16 | 30, connection_open = 10 << 16 | 40,
                                   connection_close = 10 << 16 | 50, channel_open = 20 << 16 | 10,
                                   channel_close = 20 << 16 | 40, queue_declare = 50 << 16 | 10,
                                   queue_delete = 50 << 16 | 40, basic_qos = 60 << 16 | 10,
                                   basic_consume = 60 << 16 | 20, basic_publish = 60 << 16 | 40,
                                   basic_deliver = 60 << 16 | 60, basic_ack = 60 << 16 | 80,
                                   basic_nack = 60 << 16 | 120, confirm_select = 85 << 16 | 10;
    static constexpr std::uint32_t frame_bytes_max = 131'072, frame_overhead = 8;
    static constexpr char frame_end = '\xce', durable = '\2';
    static inline const std::string none = number<std::uint16_t>(0);

    struct Frame {
        char type;
        std::string_view payload;
        std::size_t bytes;
    };

    static std::string short_text(const std::string& text) {
        return static_cast<char>(text.size()) + text;
    }
    static std::string long_text(const std::string& text) {
        return number(static_cast<std::uint32_t>(text.size())) + text;
    }
    static std::string table(const std::string& fields) { return long_text(fields); }
    static std::string frame(char type, std::uint16_t channel, const std::string& payload) {
        return type + number(channel) + long_text(payload) + frame_end;
    }
    static std::string method(std::uint16_t channel, std::uint32_t what, const std::string& rest) {
        return frame('\1', channel, number(what) + rest);
    }
    static std::optional<Frame> frame_in(std::string_view in) {
        if (in.size() < 8) return {};
        const auto size = static_cast<std::size_t>(number_in(in.substr(3, 4)));
        if (in.size() < size + 8) return {};
        return Frame{in[0], in.substr(7, size), size + 8};
    }

    void ask(Link& link, const std::string& request, std::uint32_t reply) const {
        link.out += request;
        link.write();
        for (;;) {
            const auto event = await(link);
            const auto what = number_in(link.in().substr(7, 4));
            link.use(event.bytes);
            if (what == reply) return;
        }
    }

    Tls tls_;
    std::string port_, queue_, before_body_;
};

/// The nodes are named by their ports.
class Nats final : public Protocol {
public:
    explicit Nats(std::string queue) : queue_(std::move(queue)) {}

    void open(Link& link) override {
        link.out = "CONNECT {\"verbose\":false,\"pedantic\":false}\r\nSUB " + inbox(link) +
                   "* 1\r\nPING\r\n";
        link.write();
        while (link.in().find("PONG\r\n") == std::string_view::npos) link.wait();
        link.use(link.in().size());
    }

    /// Messages stay until they are acknowledged, as in a queue.
    Ports make_queue(Link& link, unsigned in_flight) override {
        Ports ports;
        ports.senders = ask(link, "STREAM.CREATE." + queue_,
                            R"({"name":")" + queue_ + R"(","subjects":[")" + queue_ +
                                R"("],"retention":"workqueue","storage":"file","num_replicas":3})");
        if (in_flight == 0) return ports;
        ports.receivers = ask(
            link, "CONSUMER.DURABLE.CREATE." + queue_ + ".all",
            R"({"stream_name":")" + queue_ +
                R"(","config":{"durable_name":"all","ack_policy":"explicit","deliver_subject":")" +
                queue_ + R"(.out","deliver_group":"all","max_ack_pending":)" +
                std::to_string(in_flight) + "}}");
        return ports;
    }
    void remove_queue(Link& link) override { ask(link, "STREAM.DELETE." + queue_, ""); }

    void begin_to_send(Link&) override {}
    void begin_to_receive(Link& link, unsigned) override {
        link.out = "SUB " + queue_ + ".out all 2\r\n";
        link.write();
    }

    void send(Link& link, std::uint64_t number, std::string_view body) override {
        publish(link, queue_, number, body);
    }
    void acknowledge(Link& link, std::string_view receipt) override {
        link.out.append("PUB ").append(receipt).append(" 4\r\n+ACK\r\n");
    }

    std::optional<Event> next(std::string_view in) const override {
        const auto line = in.substr(0, in.find("\r\n"));
        if (line.size() == in.size()) return {};
        Event event;
        event.bytes = line.size() + 2;
        if (line == "PING") event.answer = "PONG\r\n";
        if (line.substr(0, 4) == "-ERR") die("NATS refuses: " + std::string(line));
        if (line.substr(0, 4) != "MSG ") return event;
        // MSG subject subscription [reply] bytes
        const auto subject = line.substr(4, line.find(' ', 4) - 4);
        const auto reply = line.substr(4 + subject.size() + 3);
        const auto size = std::stoul(std::string(line.substr(line.rfind(' ') + 1)));
        if (in.size() < event.bytes + size + 2) return {};
        event.body = in.substr(event.bytes, size);
        event.bytes += size + 2;
        if (line[4 + subject.size() + 1] == '2') {
            event.kind = Event::Kind::delivered;
            event.receipt = reply.substr(0, reply.find(' '));
            return event;
        }
        event.kind = Event::Kind::confirmed;
        event.number = std::stoull(std::string(subject.substr(subject.rfind('.') + 1)));
        if (event.number > 0 && event.body.find("\"error\"") != std::string_view::npos)
            die("NATS refuses: " + std::string(event.body));
        return event;
    }

private:
    static std::string inbox(const Link& link) {
        return "_INBOX." + std::to_string(getpid()) + '-' + std::to_string(link.socket()) + '.';
    }
    static void publish(Link& link, std::string_view subject, std::uint64_t number,
                        std::string_view body) {
        link.out.append("PUB ").append(subject).append(" ").append(inbox(link));
        link.out.append(std::to_string(number)).append(" ").append(std::to_string(body.size()));
        link.out.append("\r\n").append(body).append("\r\n");
    }

    /// Returns the port of the node that leads what was made.
    std::string ask(Link& link, const std::string& what, const std::string& request) const {
        publish(link, "$JS.API." + what, 0, request);
        link.write();
        for (;;) {
            const auto event = await(link);
            link.use(event.bytes);
            if (event.kind != Event::Kind::confirmed) continue;
            if (event.body.find("\"error\"") != std::string_view::npos)
                die("NATS refuses: " + std::string(event.body));
            constexpr std::string_view key = "\"leader\":\"";
            const auto leader = event.body.find(key);
            if (leader == std::string_view::npos) return {};
            const auto name = event.body.substr(leader + key.size());
            return std::string(name.substr(0, name.find('"')));
        }
    }

    std::string queue_;
};

/// Sends only. Each message is added to a stream, and one WAITAOF confirms a window of them.
class Valkey final : public Protocol {
public:
    Valkey(std::string port, const std::string& queue, unsigned window, std::size_t body_bytes)
        : port_(std::move(port)),
          before_body_("*5\r\n" + bulk("XADD") + bulk(queue) + bulk("*") + bulk("body") + '$' +
                       std::to_string(body_bytes) + "\r\n"),
          remove_("DEL " + queue + "\r\n"),
          window_(window) {}

    void open(Link&) override {}
    Ports make_queue(Link&, unsigned) override { return {port_, port_}; }
    void remove_queue(Link& link) override {
        link.out = remove_;
        link.write();
        await(link);
    }

    void begin_to_send(Link&) override {}
    void begin_to_receive(Link&, unsigned) override { die("RECEIVERS must be 0 for Valkey"); }

    void send(Link& link, std::uint64_t number, std::string_view body) override {
        link.out.append(before_body_).append(body).append("\r\n");
        if (number % window_ == 0) link.out += "WAITAOF 1 2 0\r\n";
    }
    void acknowledge(Link&, std::string_view) override {}

    /// XADD answers with an id in two lines, and WAITAOF with an array of two counts in three.
    std::optional<Event> next(std::string_view in) const override {
        Event event;
        for (int lines = in.starts_with('*')   ? 3
                         : in.starts_with('$') ? 2
                                               : 1;
             lines > 0; --lines) {
            const auto end = in.find("\r\n", event.bytes);
            if (end == std::string_view::npos) return {};
            event.bytes = end + 2;
        }
        const auto reply = in.substr(0, event.bytes);
        if (reply.starts_with('-')) die("Valkey refuses: " + std::string(reply));
        if (!reply.starts_with('*')) return event;
        if (reply != "*2\r\n:1\r\n:2\r\n")
            die("WAITAOF did not report 1 and 2: " + std::string(reply));
        event.kind = Event::Kind::confirmed;
        event.number = UINT64_MAX;  // all that were sent
        event.with_all_before = true;
        return event;
    }

private:
    static std::string bulk(const std::string& text) {
        return '$' + std::to_string(text.size()) + "\r\n" + text + "\r\n";
    }

    std::string port_, before_body_, remove_;
    unsigned window_;
};

struct Options {
    unsigned senders, receivers, outstanding, acknowledged;
    std::chrono::duration<double> time;
    std::size_t body_bytes;
};

// A body begins with the time of its send, as a number that blanks pad to a fixed width.
constexpr std::string_view before_time = R"({"sent":)";
constexpr std::size_t time_digits = 20;
constexpr int body_bytes_min = 40, body_bytes_max = 1 << 20;

std::string json_body(std::size_t bytes) {
    constexpr std::string_view item =
        R"({"sku":"aaaa-2041","name":"Blue cotton shirt, size M","quantity":2,"price":19.99})";
    auto body = std::string(before_time) + std::string(time_digits, ' ') + R"(,"items":[)";
    while (body.size() + item.size() + 3 <= bytes)
        body.append(body.ends_with('[') ? "" : ",").append(item);
    return body.append(bytes - body.size() - 2, ' ').append("]}");
}

void write_time(std::string& body, Steady::time_point time) {
    const auto at = body.data() + before_time.size();
    std::to_chars(at, at + time_digits, time.time_since_epoch().count());
}

Steady::time_point time_in(std::string_view body) {
    const auto digits = body.substr(before_time.size(), time_digits);
    Steady::rep count = 0;
    if (std::from_chars(digits.data(), digits.data() + digits.size(), count).ec != std::errc())
        die("a body has no time");
    return Steady::time_point(Steady::duration(count));
}

class Load {
public:
    Load(Protocol& protocol, const Protocol::Ports& ports, const Options& options)
        : protocol_(protocol), options_(options), body_(json_body(options.body_bytes)) {
        for (unsigned at = 0; at < options.receivers; ++at)
            protocol_.begin_to_receive(add(ports.receivers, false).link, options.outstanding);
        for (unsigned at = 0; at < options.senders; ++at)
            protocol_.begin_to_send(add(ports.senders, true).link);
    }

    /// Receivers go on until the last send is confirmed.
    void run() {
        begun_ = last_ = Steady::now();
        end_ = begun_ + std::chrono::duration_cast<Steady::duration>(options_.time);
        for (auto& client : clients_) {
            for (unsigned at = 0; client.sends && at < options_.outstanding; ++at) send(client);
            hear(client);
        }
        while (open_ > 0)
            for (const auto& event : poller_.wait()) {
                auto& client = clients_[event.data.u64];
                client.link.read();
                hear(client);
            }
        report_.send_time = last_ - begun_;
    }

    void print() { report_.print(); }

private:
    struct Client {
        explicit Client(const std::string& port) : link(port) {}
        Link link;
        bool sends = false;
        std::deque<Steady::time_point> begun;  // of the sends from `first` on; 0: confirmed
        std::uint64_t first = 1;
        unsigned unacknowledged = 0;
        std::string receipt;  // the latest
    };

    Client& add(const std::string& port, bool sends) {
        auto& client = clients_.emplace_back(port);
        client.sends = sends;
        protocol_.open(client.link);
        poller_.add(client.link.socket(), clients_.size() - 1, EPOLLIN | EPOLLOUT | EPOLLET);
        return client;
    }

    void send(Client& client) {
        const auto now = Steady::now();
        write_time(body_, now);
        protocol_.send(client.link, client.first + client.begun.size(), body_);
        client.begun.push_back(now);
        ++open_;
    }

    void confirm(Client& client, std::uint64_t number) {
        auto& begun = client.begun.at(number - client.first);
        if (begun == Steady::time_point{}) return;
        report_.send.add(last_ - begun);
        begun = {};
        ++report_.sent;
        --open_;
        if (last_ < end_) send(client);
    }

    void acknowledge(Client& client) {
        if (client.unacknowledged == 0) return;
        protocol_.acknowledge(client.link, client.receipt);
        report_.deleted += client.unacknowledged;
        report_.delete_time = Steady::now() - begun_;
        client.unacknowledged = 0;
    }

    /// All that its link has read.
    void hear(Client& client) {
        while (const auto event = protocol_.next(client.link.in())) {
            client.link.out += event->answer;
            if (event->kind == Event::Kind::confirmed) {
                const auto from = event->with_all_before ? client.first : event->number;
                const auto to = std::min(event->number, client.first + client.begun.size() - 1);
                last_ = Steady::now();  // once, so that the run does not end within a window
                for (auto number = from; number <= to; ++number) confirm(client, number);
                while (!client.begun.empty() && client.begun.front() == Steady::time_point{})
                    client.begun.pop_front(), ++client.first;
            } else if (event->kind == Event::Kind::delivered) {
                report_.delivery.add(Steady::now() - time_in(event->body));
                client.receipt = event->receipt;
                if (++client.unacknowledged == options_.acknowledged) acknowledge(client);
            }
            client.link.use(event->bytes);
        }
        acknowledge(client);
        client.link.write();
    }

    Protocol& protocol_;
    const Options options_;
    Poller poller_;
    std::string body_;
    std::deque<Client> clients_;
    Steady::time_point begun_, last_, end_;  // last_: of the latest confirmation
    std::uint64_t open_ = 0;
    Report report_;
};

}  // namespace

int main(int count, char** words) {
    if (count != 9)
        die("usage: peer_load amqp|amqps|nats|valkey PORT SENDERS RECEIVERS OUTSTANDING "
            "ACKNOWLEDGED "
            "SECONDS BYTES");
    const bool is_nats = words[1] == std::string("nats");
    const auto whole = [&](int at) { return static_cast<unsigned>(std::stoul(words[at])); };
    const Options options{whole(3),
                          whole(4),
                          whole(5),
                          is_nats ? 1 : whole(6),  // explicit acknowledgements are single there
                          std::chrono::duration<double>(std::stod(words[7])),
                          count_argument("BYTES", words[8], body_bytes_min, body_bytes_max)};
    const auto queue = "bench-" + std::to_string(getpid());
    std::unique_ptr<Protocol> protocol;
    if (is_nats)
        protocol = std::make_unique<Nats>(queue);
    else if (words[1] == std::string("valkey"))
        protocol =
            std::make_unique<Valkey>(words[2], queue, options.outstanding, options.body_bytes);
    else
        protocol = std::make_unique<Amqp>(
            words[2], words[1] == std::string("amqps") ? Amqp::Tls::yes : Amqp::Tls::no, queue,
            options.body_bytes);
    Link link(words[2]);
    protocol->open(link);
    const auto ports = protocol->make_queue(link, options.receivers * options.outstanding);
    {
        Load load(*protocol, ports, options);
        load.run();
        load.print();
    }
    protocol->remove_queue(link);
    return 0;
}
