#include "flow/receive/stage_output.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "api/limits.h"
#include "api/message.h"
#include "base/hash.h"
#include "base/text.h"
#include "base/text_input.h"
#include "cli/input.h"
#include "flow/receive/tally.h"
#include "wire/form_content.h"

namespace cmq::cmd {
namespace {

/// Leaves out what describes the old body or its way here, but keeps the types of the others.
client::MessageAttributes attributes_to_keep(client::MessageAttributes attributes) {
    std::erase_if(attributes, [](const auto& attribute) {
        std::string_view name = attribute.first;
        if (name.starts_with(broker::type_note)) name.remove_prefix(broker::type_note.size());
        return name.starts_with(broker::note_prefix) || name == protocol::base64_mark.first;
    });
    return attributes;
}

/// Removes the next line that is not blank from `rest`, and returns it; empty if there is none.
std::string_view take_output_line(std::string_view& rest) {
    while (!rest.empty()) {
        auto line = rest.substr(0, rest.find('\n'));
        rest.remove_prefix(std::min(rest.size(), line.size() + 1));
        if (line.ends_with('\r')) line.remove_suffix(1);
        if (!trimmed(line).empty()) return line;
    }
    return {};
}

}  // namespace

StageOutput::StageOutput(const std::string& queue, const client::Message& job,
                         const std::string& output, const JobRules& rules)
    : options_{.group = job.group, .priority = job.priority} {
    if (rules.sends_lines) {
        lines_ = rest_ = output;
        next_ = take_output_line(rest_);
    } else {
        // A single line of text loses its line end, as in `cmq send`.
        next_ = rules.is_exact || !is_plain_text(output) ? output : body_of_text(output);
    }
    if (!has_more()) return;
    options_.attributes = attributes_to_keep(job.attributes);
    const auto rewound = job.attempt.rewound_receives;
    auto all = queue + ' ' + receiving::identity_of(job) + ' ' + to_rfc3339(job.first_received) +
               (rewound > 0 ? '/' + std::to_string(rewound) : "") + ' ' +
               (rules.sends_lines ? output : next_);
    // The broker refuses an id that comes again with other attributes, as from an older worker.
    for (const auto& [name, value] : options_.attributes)
        all.append(1, '\0').append(name).append(1, '=').append(value);
    options_.dedup_id = hex_sha256(all);
}

/// A line that is not text would reach the next stage without a newline, where `read` skips it.
Status StageOutput::check_lines(std::int64_t bytes_max) const {
    const auto beside = client::counted_bytes_of(options_.attributes);
    for (auto rest = lines_; !rest.empty();) {
        const auto line = take_output_line(rest);
        const auto refusal = [&](const std::string& reason) {
            const auto number = 1 + std::count(lines_.begin(), line.begin(), '\n');
            return fail(Code::invalid, "line " + std::to_string(number) + reason);
        };
        if (line.empty()) break;
        if (!is_utf8(line)) return refusal(": " + std::string(not_utf8_message()));
        if (line.find('\0') != line.npos) return refusal(" has a NUL byte");
        if (std::cmp_greater(line.size() + beside, bytes_max))
            return refusal(" has " + counted(line.size() + beside, "byte") +
                           " with the attributes, but the queue's --max-message-size is " +
                           std::to_string(bytes_max));
    }
    return {};
}

StageOutput::Part StageOutput::take_part(std::int64_t count_max) {
    const auto most = std::min(count_max, broker::long_batch.most);
    Part part{{}, options_};
    std::size_t bytes = 0;
    do {
        bytes += next_.size();
        part.bodies.push_back(std::move(next_));
        next_ = take_output_line(rest_);
    } while (has_more() && std::cmp_less(part.bodies.size(), most) &&
             std::cmp_less_equal(bytes + next_.size(), broker::batch_bytes_max));
    if (taken_ > 0 || has_more())
        part.options.dedup_id = hex_sha256(options_.dedup_id + ' ' + std::to_string(taken_) + ' ' +
                                           std::to_string(part.bodies.size()));
    taken_ += part.bodies.size();
    return part;
}

}  // namespace cmq::cmd
