// api/access.h: what a client's access key may do. There are only allow rules, no deny rules.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cmq::broker {

/// An operation that a key can be granted. Each implies `inspect`, and `receive` implies `browse`
/// ("peek" to users). Granting `browse` needs format version 16. The numbers are stored on disk.
enum class Verb : std::uint8_t { inspect = 1, send = 2, receive = 3, manage = 4, browse = 5 };

/// A key's administrative role. Each role includes those before it: an admin may do everything in
/// its namespace; an operator also manages nodes, namespaces, quotas and every namespace's keys.
/// The numeric values are stored on disk, so they must not change.
enum class Role : std::uint8_t { none = 0, admin = 1, cluster_operator = 2 };

/// Permits one verb on the queues and topics that match `pattern`: a name, or a prefix followed by
/// '*'. Case is ignored, as it is in names.
struct Grant {
    Verb verb = Verb::inspect;
    std::string pattern{};
    friend bool operator==(const Grant&, const Grant&) = default;
};

inline constexpr std::size_t grants_max = 100;  // the most grants that one key may have

struct Rights {
    Role role = Role::none;
    std::vector<Grant> grants{};  // empty if the key has a role
    friend bool operator==(const Rights&, const Rights&) = default;

    bool allows(Verb verb, std::string_view name) const;
    bool has_grant_of(Verb verb) const;
    /// Whether these rights allow everything that `other` allows.
    bool covers(const Rights& other) const;
    /// Returns the intersection of these rights and `other`.
    Rights within(const Rights& other) const;
};

/// Returns rights that allow every operation (send, receive, ...) on every queue and topic.
Rights all_verbs();

std::string_view name_of(Verb verb);
std::string_view name_of(Role role);  // "admin", "operator"; empty for none
std::optional<Role> parse_role(std::string_view text);
/// Parses "send:invoices" or "receive:billing-*". Returns nothing for a bad verb or pattern.
std::optional<Grant> parse_grant(std::string_view text);
std::string to_text(const Grant& grant);
/// The syntax of a permission such as "send:orders", as explained to users in error messages.
inline constexpr std::string_view grant_syntax =
    "VERB:NAME, where VERB is inspect, peek, send, receive or manage, and NAME is a queue or topic "
    "and "
    "may end in *";

}  // namespace cmq::broker
