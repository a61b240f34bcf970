// api/fields.h: how a struct lists its fields, once for both JSON and the binary encoding between
// nodes. Each list (api/answer_fields.h) calls a visitor for every field, in JSON order:
//
//     visit(5, "heldMsgNum", view.held);     // binary field 5, and the JSON member "heldMsgNum"
//     visit({8, Since{21}}, "lastTime", view.last, Shown::seconds);  // new in encoding version 21
//     visit(1, view.id);                     // only in the binary encoding
//     visit("pendingMsgNum", view.pending);  // only in JSON
//     visit("qps", 5'000);                   // a constant: written to JSON, but never parsed
//
// A visitor has three more methods, which affect only JSON:
//
//     has(name, condition)     returns `condition` if writing, or whether `name` exists if parsing
//     flatten(name, optional)  inlines a struct's fields; they are parsed only if `name` exists
//     computed(value)          writes or parses `value` with custom code
#pragma once

#include <cstdint>
#include <type_traits>
#include <utility>

namespace cmq::broker {

/// The version of the node-to-node encoding (cluster/route/call_codec.h) that introduced a field.
/// Clients treat such a field as optional in JSON, since older brokers omit it.
enum class Since : std::uint8_t {};

/// The position of a field in the binary encoding between nodes, from 1. It never changes.
struct FieldPosition {
    constexpr FieldPosition(int place, Since first = {}) : number(place), since(first) {}
    int number;
    Since since;
};

/// Flags for how a field appears in JSON. Without flags, all fields but a std::optional are
/// required. Times are in milliseconds, and the client rejects texts with control characters.
struct Shown {
    enum : unsigned {
        added = 1U << 0,      // The field may be absent, since older brokers do not send it.
        if_set = 1U << 1,     // The field is omitted if it is empty, false or 0.
        seconds = 1U << 2,    // The time is in seconds.
        digits = 1U << 3,     // The number is written as a JSON string.
        free_text = 1U << 4,  // The text may have control characters.
        any_bytes = 1U << 5,  // Control characters are allowed; invalid UTF-8 is replaced.
        required = 1U << 6,   // JSON must have the field, even if it is otherwise optional.
        brief = 1U << 7,      // A nested struct is written in short form, with fewer fields.
        topics = 1U << 8,     // A nested struct uses "topicName" for "queueName", and so on.
    };
};

/// Matches `Base` and types derived from it, so that one field list serves broker and client.
template <class T, class Base>
concept Extends = std::is_base_of_v<Base, T>;

/// The base of the JSON visitors: calls `Visitor::field` for each field that has a JSON name.
template <class Visitor>
struct JsonFieldVisitor {
    unsigned context = 0;  // formatting flags inherited from the outer JSON objects
    bool within(unsigned flag) const { return (context & flag) != 0; }

    void operator()(FieldPosition, const auto&) {}
    void operator()(FieldPosition at, const char* name, auto& value, unsigned shown = 0) {
        if (at.since != Since{}) shown |= Shown::added;
        static_cast<Visitor*>(this)->field(name, value, shown);
    }
    template <class T>
    void operator()(const char* name, T&& value, unsigned shown = 0) {
        static_cast<Visitor*>(this)->field(name, std::forward<T>(value), shown);
    }

private:
    friend Visitor;
    explicit JsonFieldVisitor(unsigned shown) : context(shown) {}
};

}  // namespace cmq::broker
