// flow/send/result_cursor.h: decides which results of a ticket to ask for, to print and to delete.
//
//     ask --> (request) --> accept --> note_printed ... --> end_page --> look_ahead --> ask
//
// The cursor does no I/O and reads no clock. After a lost answer or any other failed step, the
// caller begins again with `ask`. For a resumed batch, job numbers are positions in the input.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <vector>

#include "api/results.h"
#include "client/messages.h"

namespace cmq::cmd {

class ResultCursor {
public:
    struct Rules {
        bool is_named = false;  // The broker keeps the results, so none is ever deleted.
        bool is_unordered = false;
        bool is_resumed = false;     // Results can only be asked for by listing their jobs.
        bool awaits_reader = false;  // This is implied for an unnamed ticket.
    };
    struct Request {
        /// The oldest results that nobody has deleted; those behind job `after`; those of `jobs`.
        enum class Kind : std::uint8_t { oldest, behind, listed };
        Kind kind = Kind::oldest;
        std::uint64_t after = 0;
        std::vector<std::uint64_t> jobs{};  // ascending
    };

    explicit ResultCursor(Rules rules) : rules_(rules) {}

    /// Counts a job of an unnamed ticket by its message id.
    void note_sent(std::uint64_t id);
    /// Allows the results of the first `jobs` of a named ticket to be printed, and no others.
    void note_stored(std::uint64_t jobs);
    /// Demands another page if the latest one may be outdated.
    void note_end_of_input() { is_waiting_ = is_waiting_ || rules_.is_named || sent_ == 0; }

    /// Returns whether what was read must be acknowledged before `ask`. After a send, only the next
    /// page shows whether the ticket is still the same.
    bool acknowledges_first() const { return unacknowledged_ > 0 || !has_uncounted_jobs(); }
    Request ask();
    /// Takes the answer to the latest request, and returns the results to print, in their order.
    /// Returns nothing if the page is of a new ticket; the caller then asks again at once.
    std::optional<std::vector<client::JobResult>> accept(client::ResultPage page);
    /// `output_end` is the number of bytes that have been written, including this job's result.
    void note_printed(std::uint64_t job, std::uint64_t output_end);
    /// Returns how many results of this page a repair of the broker has lost.
    std::uint64_t end_page();
    /// Updates `is_waiting`, and returns whether more results may be there already.
    bool look_ahead();

    /// Notes that the reader has taken the first `bytes` of the output.
    void note_read(std::uint64_t bytes);
    /// Returns the job up to which the broker may delete results now; 0 if there are none.
    std::uint64_t deletable() const { return rules_.is_named ? 0 : unacknowledged_; }
    void note_acknowledged() { unacknowledged_ = 0; }

    const broker::TicketCounts& counts() const { return counts_; }  // from the latest page
    bool is_waiting() const { return is_waiting_; }  // Some results are still outstanding.
    std::uint64_t sent() const { return sent_; }
    std::uint64_t printed() const { return printed_; }
    std::uint64_t lost() const { return lost_; }
    std::uint64_t unread() const { return unread_.size(); }
    /// These return the number of jobs in the current ticket, and how many of them have ended.
    std::uint64_t jobs() const { return std::max(counts_.jobs, sent_ - closed_jobs_); }
    std::uint64_t finished() const { return std::max(counts_.finished, through_); }
    /// Returns the number of results that earlier commands took; nothing before the first page.
    std::optional<std::uint64_t> collected_earlier() const { return collected_earlier_; }
    bool may_print_all() const { return printable_ >= counts_.jobs; }
    /// Returns whether a result was printed while that of an earlier job is missing.
    bool has_printed_ahead() const { return window_end_ > through_ + window_.size(); }

private:
    struct Unread {
        /// `end` is the output offset after a printed result. At that point, the results of all
        /// jobs up to number `through` had been printed.
        std::uint64_t end, through;
    };
    /// The latest request, and what has become of its answer.
    struct Page {
        Request::Kind kind = Request::Kind::oldest;
        std::uint64_t through = 0, lost = 0, printed = 0;
    };

    bool has_uncounted_jobs() const { return closed_jobs_ + counts_.jobs < sent_; }
    std::vector<std::uint64_t> next_in_window();
    std::vector<client::JobResult> select(std::vector<client::JobResult> results) const;
    void begin_new_ticket();
    void skip_through(std::uint64_t job);
    bool move_in_window();
    void check_invariants() const;

    Rules rules_;
    broker::TicketCounts counts_{};
    Page page_{};
    std::deque<Unread> unread_{};
    std::uint64_t sent_ = 0, last_id_ = 0, printed_ = 0, lost_ = 0;
    std::uint64_t closed_jobs_ = 0;  // sent jobs whose results another client took and deleted
    std::optional<std::uint64_t> collected_earlier_{};
    std::uint64_t through_ = 0;             // The results of all jobs up to this one are printed.
    std::uint64_t printable_ = UINT64_MAX;  // the last job number whose result may be printed
    std::set<std::uint64_t> window_{};  // for --unordered: the lowest job numbers not yet printed
    std::uint64_t window_end_ = 0;      // for --unordered: the highest job number awaited so far
    /// For --unordered: the latest request for results covered job numbers in (after, end].
    std::uint64_t page_after_ = 0, page_end_ = 0;
    std::uint64_t finished_before_ = 0;  // finished jobs as of the start of this round of polling
    /// The last job number whose result has left the stdout pipe but is unacknowledged; 0 if none.
    std::uint64_t unacknowledged_ = 0;
    bool is_waiting_ = false, was_page_empty_ = false;
};

}  // namespace cmq::cmd
