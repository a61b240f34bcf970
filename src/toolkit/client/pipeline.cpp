#include "client/pipeline.h"

#include <algorithm>
#include <deque>
#include <future>
#include <vector>

#include "base/clock.h"
#include "client/connection.h"
#include "client/exchange.h"
#include "client/requests.h"
#include "net/loops.h"
#include "wire/packets.h"

namespace cmq::client {
namespace {

using std::chrono::milliseconds;

struct NetworkPipeline final : Pipeline {
    NetworkPipeline(Endpoint its_endpoint, Options its_options)
        : endpoint(std::move(its_endpoint)), options(std::move(its_options)) {}
    void ask(const Call& call) override;
    Result<std::string> next(const std::function<bool()>& gives_up) override;

    Result<net::HttpClient> connect(const Endpoint& to);
    milliseconds time_for_answer() const;
    void try_offer(Endpoint offer);
    void send_gathered();

    Endpoint endpoint;
    Options options;
    std::shared_ptr<net::HttpClient::Trust> trust{};
    SystemClock clock{};
    struct Asked {
        std::shared_ptr<Exchange> exchange;
        std::uint64_t nonce;
    };
    std::deque<Asked> asked{};
    std::vector<net::HttpClient::Request> gathered{};  // The last of `asked` have no exchange yet.
    std::size_t gathered_bytes = 0;
    net::Loops loops{1};
    std::optional<net::HttpClient> http{};
};

}  // namespace

Result<std::unique_ptr<Pipeline>> Pipeline::open(Endpoint endpoint, Options options) {
    auto parts = std::make_unique<NetworkPipeline>(std::move(endpoint), std::move(options));
    if (parts->endpoint.secure)
        parts->trust = CMQ_TRY(net::HttpClient::trust(parts->options.ca_file));
    parts->http = CMQ_TRY(parts->connect(parts->endpoint));
    return std::unique_ptr<Pipeline>(std::move(parts));
}

Result<net::HttpClient> NetworkPipeline::connect(const Endpoint& to) {
    net::HttpClient::Options its{.ca_file = options.ca_file,
                                 .trust = trust,
                                 .answer_bytes = answer_bytes_max,
                                 .unreachable = net::HttpClient::Unreachable::fail_fast};
    if (to.speaks == net::Speaks::packets) its.window = calls_max;
    return open_http_client(loops, to, options.signer, std::move(its));
}

milliseconds NetworkPipeline::time_for_answer() const {
    if (!options.deadline) return options.answer_time;
    const auto left = std::chrono::ceil<milliseconds>(*options.deadline - clock.steady());
    return std::clamp(left, milliseconds{0}, options.answer_time);
}

/// A failure is no error: the calls go over HTTPS then.
void NetworkPipeline::try_offer(Endpoint offer) {
    constexpr milliseconds patience{500};
    if (options.findings->offer_fails) return;
    auto tcp = connect(offer);
    if (!tcp) return;
    net::HttpClient::Request heartbeat;
    heartbeat.body = protocol::tcp::ask_heartbeat();
    const auto end = clock.steady() + std::min(patience, time_for_answer());
    const auto exchange = Exchange::begin(*tcp, std::move(heartbeat));
    const bool works = exchange->wait_until(end, Exchange::is_answered) && *exchange->answer;
    if (!works) return void(options.findings->offer_fails = true);
    endpoint = std::move(offer);
    http = *std::move(tcp);
}

/// Behind many unanswered calls, further ones are gathered, so that they share writes and commits.
/// They go out at the latest when `next` needs one of their answers.
void NetworkPipeline::ask(const Call& call) {
    if (auto offer = std::exchange(options.offer, {})) try_offer(*std::move(offer));
    const auto nonce = random_number();
    auth::Parameters parameters;
    parameters.reserve(call.parameters.size() + 16);  // `form_for` adds its own.
    parameters = call.parameters;
    auto request =
        request_to(endpoint, form_for(endpoint, call.action, std::move(parameters), options.signer,
                                      {clock.wall() + options.clock_behind, nonce}));
    constexpr std::size_t gathers_from = 128, gathered_bytes_max = 128 << 10;
    if (endpoint.speaks != net::Speaks::packets ||
        (gathered.empty() && asked.size() < gathers_from)) {
        request.timeout = time_for_answer();
        return asked.push_back({Exchange::begin(*http, std::move(request)), nonce});
    }
    asked.push_back({nullptr, nonce});
    gathered_bytes += request.body.size();
    gathered.push_back(std::move(request));
    if (gathered.size() >= calls_max / 2 || gathered_bytes >= gathered_bytes_max) send_gathered();
}

/// Requests that one task of the loop sends go out in one write.
void NetworkPipeline::send_gathered() {
    const auto sent = std::make_shared<std::promise<void>>();
    const auto done = sent->get_future();
    http->post([this, sent, timeout = time_for_answer()] {
        auto at = asked.size() - gathered.size();
        for (auto& request : std::exchange(gathered, {})) {
            request.timeout = timeout;
            asked[at++].exchange = Exchange::begin(*http, std::move(request));
        }
        sent->set_value();
    });
    done.wait();
    gathered_bytes = 0;
}

Result<std::string> NetworkPipeline::next(const std::function<bool()>& gives_up) {
    constexpr milliseconds slice{50};
    if (!asked.front().exchange) send_gathered();
    const auto [exchange, nonce] = std::move(asked.front());
    asked.pop_front();
    while (!exchange->wait_until(Exchange::Time::clock::now() + slice, Exchange::is_answered))
        if (gives_up && gives_up())
            return fail(Code::unknown_outcome, "there was no time for the answer");
    if (!*exchange->answer && exchange->answer->error().code == Code::unknown_outcome)
        options.findings->lost_answer = true;
    auto answer = CMQ_TRY(*std::move(exchange->answer));
    auto text = CMQ_TRY(text_in(std::move(answer), endpoint));
    CMQ_TRY(check_echo(text, nonce, endpoint));
    return text;
}

}  // namespace cmq::client
