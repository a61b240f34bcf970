#include "flow/receive/stage_output.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "api/limits.h"
#include "api/message.h"
#include "base/hash.h"
#include "base/text.h"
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

std::vector<std::string> bodies_of(const std::string& output, const JobRules& rules) {
    std::vector<std::string> bodies;
    if (rules.sends_lines) {
        for (auto line : split(output, '\n')) {
            if (line.ends_with('\r')) line.remove_suffix(1);
            if (!trimmed(line).empty()) bodies.emplace_back(line);
        }
        return bodies;
    }
    // A single line of text loses its line end, as in `cmq send`.
    auto body = rules.is_exact || !is_plain_text(output) ? output : body_of_text(output);
    if (!body.empty()) bodies.push_back(std::move(body));
    return bodies;
}

}  // namespace

StageOutput::StageOutput(const std::string& queue, const client::Message& job,
                         const std::string& output, const JobRules& rules)
    : bodies_(bodies_of(output, rules)), options_{.group = job.group, .priority = job.priority} {
    if (bodies_.empty()) return;
    options_.attributes = attributes_to_keep(job.attributes);
    const auto rewound = job.attempt.rewound_receives;
    auto all = queue + ' ' + receiving::identity_of(job) + ' ' + to_rfc3339(job.first_received) +
               (rewound > 0 ? '/' + std::to_string(rewound) : "") + ' ' +
               (rules.sends_lines ? output : bodies_.front());
    // The broker refuses an id that comes again with other attributes, as from an older worker.
    for (const auto& [name, value] : options_.attributes)
        all.append(1, '\0').append(name).append(1, '=').append(value);
    options_.dedup_id = hex_sha256(all);
}

Status StageOutput::check_sizes(std::int64_t bytes_max) const {
    const auto beside = client::counted_bytes_of(options_.attributes);
    for (const auto& body : bodies_)
        if (std::cmp_greater(body.size() + beside, bytes_max))
            return fail(Code::invalid, "a line has " + counted(body.size() + beside, "byte") +
                                           " with the attributes, but the queue's "
                                           "--max-message-size is " +
                                           std::to_string(bytes_max));
    return {};
}

StageOutput::Part StageOutput::part_from(std::size_t first, std::int64_t count_max) const {
    const auto rest = std::span(bodies_).subspan(first);
    const auto most =
        std::min<std::size_t>(rest.size(), std::min(count_max, broker::long_batch.most));
    std::size_t count = 1;
    for (auto bytes = rest[0].size(); count < most; ++count) {
        bytes += rest[count].size();
        if (std::cmp_greater(bytes, broker::batch_bytes_max)) break;
    }
    Part part{rest.first(count), options_};
    if (count < bodies_.size())
        part.options.dedup_id = hex_sha256(options_.dedup_id + ' ' + std::to_string(first) + ' ' +
                                           std::to_string(count));
    return part;
}

}  // namespace cmq::cmd
