#include "flow/delivery.h"

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include "api/limits.h"
#include "base/text.h"
#include "cli/errors.h"
#include "client/answer.h"

namespace cmq::cmd {
namespace {

/// Tables show handle and lease only for messages that are kept.
Record delivery_record(const client::Message& message, After after) {
    const bool is_kept = after == After::keep;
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
    auto keys = keys_of(delivery_record({}, After::remove));
    keys.emplace_back("body");
    return keys;
}

Result<bool> Delivery::print(const client::Message& message) {
    const auto fields =
        printer_.shows_fields() ? delivery_record(message, options_.after) : Record{};
    const auto print_body = [&](const std::string& body) {
        if (printer_.needs_newline_warning(body)) progress_.say(newline_warning);
        return printer_.print(fields, body);
    };
    if (options_.coding == Coding::none) return print_body(message.body);
    const auto body = base64_decode(message.body);
    if (!body)
        return fail(Code::invalid,
                    "message " + message.id +
                        " is not base64; it was sent without --base64. It stays in the queue");
    return print_body(*body);
}

std::size_t Delivery::step() const {
    constexpr auto most = static_cast<std::uint64_t>(broker::batch.most);
    constexpr std::uint64_t trust = 8;  // messages to print before one more goes ahead
    if (!is_pipe_ || reader_.awaits_exit()) return most;
    return static_cast<std::size_t>(std::clamp<std::uint64_t>(printed_ / trust, 1, most));
}

std::uint32_t Delivery::most() const { return static_cast<std::uint32_t>(broker::batch.most); }

/// Renews the leases of messages that have been waiting for the reader for `moment`.
void Delivery::keep_hidden(std::chrono::milliseconds moment) {
    constexpr std::chrono::seconds pause{10};
    const auto now = clock_.steady();
    const auto waits = [&](Time since) { return now >= since + moment; };
    const bool has_left = !left_.empty() && !renews_left_ && waits(received_at_);
    const auto has_printed = [&] {
        return renewed_in_pipe_ < in_pipe_.size() && waits(in_pipe_[renewed_in_pipe_].received);
    };
    if (!options_.make_leases || !(has_left || has_printed())) return;
    if (!leases_ && now >= next_leases_) {
        leases_ = options_.make_leases();
        next_leases_ = clock_.steady() + pause;
    }
    if (!leases_) return;
    for (; has_printed(); ++renewed_in_pipe_)
        leases_->hold(in_pipe_[renewed_in_pipe_].message, in_pipe_[renewed_in_pipe_].received);
    if (!has_left) return;
    for (const auto& message : left_) leases_->hold(message, received_at_);
    renews_left_ = true;
}

/// After a release without an answer no other is tried.
void Delivery::give_back(std::span<const client::Message> messages) {
    if (messages.empty() || !releases_) return;
    releases_ = cmd::give_back(client_, options_.queue, handles_of(messages), Returned::unseen,
                               leases_.get());
}

Status Delivery::take(const std::vector<client::Message>& messages, const LastDelete& last) {
    received_at_ = clock_.steady();
    renews_left_ = false;
    left_ = messages;
    last_ = last;
    output_.while_write_waits([this] {
        keep_hidden();
        while_waiting();
        return options_.after == After::keep ? !reader_.is_late() : reader_.keeps_writing();
    });
    Status delivered;
    while (delivered && !left_.empty() && (!reader_.is_urged() || is_reader_gone())) {
        if (deletes_.is_silent() && !options_.insists) {
            delivered = fail(Code::partial,
                             "the broker does not answer; printed messages may be delivered again");
            break;
        }
        keep_hidden();
        delivered = deliver_step(left_.first(std::min(step(), left_.size())));
        // A message that cannot be decoded was looked at: its receive counts.
        if (!delivered && delivered.error().code == Code::invalid && !left_.empty()) {
            (void)client_.release(options_.queue, left_.front().handle, {},
                                  {std::string(not_base64)});
            left_ = left_.subspan(1);
        }
    }
    output_.while_write_waits({});
    last_ = {};
    if (delivered && !left_.empty() && reader_.is_late())
        delivered = fail(Code::timed_out, reader_too_slow);
    give_back(std::exchange(left_, {}));
    return delivered;
}

Status Delivery::deliver_step(std::span<const client::Message> messages) {
    if (is_reader_gone()) return fail(Code::io, unwritable(EPIPE));
    Status failed;
    std::vector<std::uint64_t> ends;  // of the messages, in the output
    errno = 0;                        // streams do not keep the reason of a failure
    for (const auto& message : messages) {
        const auto printed = print(message);
        if (!printed) failed = tl::unexpected(printed.error());
        if (!printed || !*printed) break;
        ends.push_back(output_.printed_bytes());
        // A reader that ends early loses what it has taken from the pipe and not used.
        if (is_pipe_ && !printer_.flush()) break;
    }
    if (!printer_.flush()) {
        failed = errno == ETIMEDOUT && reader_.is_late() ? fail(Code::timed_out, reader_too_slow)
                                                         : fail(Code::io, unwritable(errno));
        std::erase_if(ends, [this](auto end) { return end > output_.written_bytes(); });
    }
    printed_ += ends.size();
    left_ = left_.subspan(ends.size());
    for (std::size_t at = 0; at < ends.size() && options_.after == After::remove; ++at) {
        const auto& message = messages[at];
        client::Message known;  // what its lease needs
        known.handle = message.handle;
        known.receives = message.receives;
        known.next_visible = message.next_visible;
        known.first_received = message.first_received;
        in_pipe_.push_back({std::move(known), ends[at], received_at_});
        if (renews_left_ && renewed_in_pipe_ + 1 == in_pipe_.size()) ++renewed_in_pipe_;
    }
    // Messages that come ahead are there already, so nobody waits for the deletes.
    constexpr std::size_t in_pipe_most = 256;  // more could not be renewed in time
    const bool is_ahead = options_.ahead && step() == most() && in_pipe_.size() < in_pipe_most;
    is_ahead || reader_.awaits_exit() ? delete_taken(reader_.taken_bytes()) : await_reader();
    return failed;
}

/// Deletes the messages that end within the first `up_to` bytes of the output.
void Delivery::delete_taken(std::uint64_t up_to) {
    const auto pace =
        options_.ahead && step() == most() ? Deletes::Pace::ahead : Deletes::Pace::single;
    while (!in_pipe_.empty() && in_pipe_.front().end <= up_to) {
        std::vector<std::string> handles;
        while (handles.size() < most() && !in_pipe_.empty() && in_pipe_.front().end <= up_to) {
            handles.push_back(std::move(in_pipe_.front().message.handle));
            in_pipe_.pop_front();
            if (renewed_in_pipe_ > 0) --renewed_in_pipe_;
        }
        const bool is_last = in_pipe_.empty() && left_.empty();
        deletes_.add(handles, pace, is_last ? std::exchange(last_, {}) : LastDelete{});
        if (leases_)
            for (const auto& handle : handles) leases_->let_go(handle);
    }
}

void Delivery::await_reader() {
    reader_.until([this] {
        delete_taken(reader_.taken_bytes());
        if (in_pipe_.empty()) return true;
        // The reader may never begin, so other consumers get the messages behind the printed one.
        if (options_.insists && reader_.is_absent()) give_back(std::exchange(left_, {}));
        keep_hidden();
        while_waiting();
        return false;
    });
}

/// A reader that waits for the end is not awaited again before each request: that would limit the
/// command to one batch a second.
void Delivery::settle() {
    const bool reads_at_end = options_.ahead && reader_.awaits_exit() && reader_.taken_bytes() == 0;
    reads_at_end ? keep_hidden(std::chrono::milliseconds{0}) : await_reader();
    deletes_.settle_overdue();
}

Status Delivery::finish() {
    await_reader();
    if (reader_.gives_up_on(in_pipe_.size())) delete_taken(output_.written_bytes());
    std::vector<client::Message> unread;  // its reader has gone, or is too slow
    for (auto& printed : std::exchange(in_pipe_, {})) unread.push_back(std::move(printed.message));
    give_back(unread);
    const auto undeleted = deletes_.finish();
    printer_.end();  // Context::flush, which every command ends with, reports a failure
    const bool is_one = unread.size() == 1;
    if (!unread.empty())
        return fail(reader_.is_late() ? Code::timed_out : Code::io,
                    counted(unread.size(), "message") + (is_one ? " was" : " were") +
                        " printed but not read; " + (is_one ? "it" : "they") +
                        (releases_ ? " went back to the queue"
                                   : " will be delivered again after the visibility timeout"));
    if (undeleted == 0) return {};
    return fail(Code::partial, counted(undeleted, "message") + (undeleted == 1 ? " was" : " were") +
                                   " printed but may not have been deleted");
}

}  // namespace cmq::cmd
