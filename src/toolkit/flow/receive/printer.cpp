#include "flow/receive/printer.h"

#include <cerrno>
#include <system_error>
#include <utility>

#include "base/text.h"

namespace cmq::cmd::receiving {
namespace {

/// Tables show handle and lease only for messages that are kept.
Record delivery_record(const client::Message& message, bool is_kept) {
    Record record{
        {{{"id", "ID", id_width}, message.id},
         {{"handle", is_kept ? "HANDLE" : "", handle_width}, message.handle},
         {{"enqueued", "ENQUEUED", time_width, true}, message.enqueued},
         {{"next_visible", is_kept ? "NEXT VISIBLE" : "", time_width, true}, message.next_visible},
         {{"first_received", ""}, message.first_received},
         {{"receives", "RECEIVES"}, message.receives}}};
    add_properties(record, message);
    add_failure(record, message);
    return record;
}

std::string unwritable(int reason) {
    const std::string what = reason == 0 || reason == EPIPE
                                 ? "standard output is closed"
                                 : std::string("cannot write to standard output: ") +
                                       std::generic_category().message(reason);
    return what + "; unprinted messages are released";
}

}  // namespace

std::vector<std::string> message_keys() {
    auto keys = keys_of(delivery_record({}, false));
    keys.emplace_back("body");
    return keys;
}

Printer::Printer(Shell& shell, const Environment& environment, const Rules& rules,
                 OutputMonitor& output, MessagePrinter printer, Options options)
    : shell_(shell),
      progress_(environment.progress),
      rules_(rules),
      output_(output),
      printer_(std::move(printer)),
      coding_(options.coding),
      before_print_(std::move(options.before_print)),
      reader_(output, environment.scheduler, progress_, "message", options.reader, deadline_) {
    if (rules.keeps) reader_.explain("a message is kept hidden until it was read");
}

/// Returns false if the output has failed. errors  invalid: the body cannot be decoded.
Result<bool> Printer::print(const client::Message& message) {
    const auto fields = printer_.shows_fields() ? delivery_record(message, rules_.keeps) : Record{};
    const auto print_body = [&](const std::string& body) {
        if (printer_.needs_newline_warning(body)) progress_.say(newline_warning);
        return printer_.print(fields, body);
    };
    if (coding_ == Coding::none) return print_body(message.body);
    const auto body = base64_decode(message.body);
    if (!body)
        return fail(Code::invalid,
                    "message " + message.id +
                        " is not base64; it was sent without --base64. It stays in the queue");
    return print_body(*body);
}

Answered::Answer Printer::start(Start task) {
    Passed answer{std::move(task)};
    if (is_pipe_ && output_.is_reader_gone()) answer.status = fail(Code::io, unwritable(EPIPE));
    if (!answer.status) return answer;
    const auto& [keys, messages] = answer.task;
    const auto before = unread_.size();
    output_.while_write_waits([this] { return reader_.keeps_writing(); });
    if (before_print_)
        for (const auto& message : messages) before_print_(*message);
    errno = 0;  // Streams do not keep the reason of a failure.
    for (std::size_t at = 0; at < keys.size(); ++at) {
        const auto printed = print(*messages[at]);
        if (!printed) answer.status = tl::unexpected(printed.error());
        if (!printed) answer.rejected = {{keys[at], std::string(not_base64)}};
        if (!printed || !*printed) break;
        unread_.push_back({keys[at], output_.printed_bytes()});
        // A reader that ends early loses what it has taken from the pipe and not used.
        if (is_pipe_ && !printer_.flush()) break;
    }
    if (!printer_.flush()) {
        answer.status = errno == ETIMEDOUT && reader_.is_late()
                            ? fail(Code::timed_out, reader_too_slow)
                            : fail(Code::io, unwritable(errno));
        std::erase_if(unread_, [this](auto one) { return one.end > output_.written_bytes(); });
    }
    output_.while_write_waits({});
    answer.count = unread_.size() - before;
    answer.confirmed = take_read(rules_.is_paced ? reader_.taken_bytes() : UINT64_MAX);
    if (reported_ == ReaderIs::stalled && !reader_.has_given_up()) report(ReaderIs::reading);
    return answer;
}

/// Returns the messages that end within the first `bytes` of the output, and forgets them.
std::vector<Key> Printer::take_read(std::uint64_t bytes) {
    std::vector<Key> keys;
    for (; !unread_.empty() && unread_.front().end <= bytes; unread_.pop_front())
        keys.push_back(unread_.front().key);
    return keys;
}

void Printer::report(ReaderIs reader) {
    if (std::exchange(reported_, reader) != reader) shell_.post(reader);
}

void Printer::attend(const std::function<bool()>& has_task) {
    if (unread_.empty() || reported_ > ReaderIs::absent) return;
    const bool is_done = reader_.until([&] {
        auto read = take_read(reader_.taken_bytes());
        report(rules_.end.is_never() && reader_.is_absent() ? ReaderIs::absent : ReaderIs::reading);
        if (!read.empty()) shell_.post(Confirmed{std::move(read)});
        return unread_.empty() || has_task();
    });
    if (is_done) return;
    report(output_.is_reader_gone() ? ReaderIs::gone
           : reader_.has_given_up() ? ReaderIs::stalled
                                    : ReaderIs::late);
}

Finished Printer::finish() {
    Finished answer;
    reader_.until([&] {
        if (auto read = take_read(reader_.taken_bytes()); !read.empty())
            shell_.post(Confirmed{std::move(read)});
        return unread_.empty();
    });
    answer.is_late = reader_.is_late();
    unread_.clear();
    printer_.end();  // Context::flush, which every command ends with, reports a failure.
    return answer;
}

}  // namespace cmq::cmd::receiving
