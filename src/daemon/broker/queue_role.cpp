#include "broker/queue_role.h"

#include "api/attributes.h"

namespace cmq::broker {

QueueRole queue_role_of(Namespace space, std::string_view name) {
    switch (kind_of(space)) {
        case Kind::topic:
            return QueueRole::topic;
        case Kind::subscription:
            return parse_outbox_name(space, name) ? QueueRole::outbox : QueueRole::subscription;
        case Kind::transaction:
            return name.find(ticket_separator) == std::string_view::npos ? QueueRole::transactions
                                                                         : QueueRole::ticket;
        case Kind::queue:
            break;
    }
    return QueueRole::queue;
}

std::string OutboxName::text() const {
    std::string name{'>', static_cast<char>(kind), ':'};
    return name.append(source).append(">").append(target);
}

Kind OutboxName::source_kind() const {
    if (kind == OutboxSource::transactions) return Kind::transaction;
    const bool is_queue =
        kind == OutboxSource::move ? is_queue_name(source) : kind == OutboxSource::queue;
    return is_queue ? Kind::queue : Kind::subscription;
}

std::optional<OutboxName> parse_outbox_name(Namespace space, std::string_view name) {
    constexpr std::size_t head = 3;
    if (kind_of(space) != Kind::subscription || name.size() < head || name[0] != '>' ||
        name[2] != ':' || std::string_view("qtnxm").find(name[1]) == std::string_view::npos)
        return std::nullopt;
    const auto arrow = name.find('>', head);
    if (arrow == std::string_view::npos) return std::nullopt;
    return OutboxName{static_cast<OutboxSource>(name[1]), name.substr(head, arrow - head),
                      name.substr(arrow + 1)};
}

}  // namespace cmq::broker
