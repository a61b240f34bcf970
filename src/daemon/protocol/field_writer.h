// protocol/field_writer.h: writes an API response as JSON, from its field list in api/fields.h.
#pragma once

#include "base/text.h"
#include "broker/reply_fields.h"
#include "protocol/action_table.h"

namespace cmq::protocol {

/// A visitor that writes a struct's fields as JSON, following each field's formatting flags.
class JsonFields : public broker::JsonFieldVisitor<JsonFields> {
    using Shown = broker::Shown;

public:
    explicit JsonFields(JsonWriter& json, unsigned shown = 0)
        : JsonFieldVisitor{shown}, json_(json) {}

    void write(const auto& all) { fields(*this, all); }
    void write(const broker::NameLoad& load);
    void write(const broker::TrackLine& line);

    static bool has(const char*, bool condition) { return condition; }
    void flatten(const char*, const auto& part) {
        if (part) write(*part);
    }

    /// Each overload writes JSON members that are computed from the argument, not stored in it.
    void computed(const broker::Attributes& given);
    void computed(const broker::TopicView& topic);
    void computed(broker::SubscriptionAttributes in_force, const broker::QueueView& queue);
    void computed(const broker::SubscriptionView& view,
                  const broker::SubscriptionAttributes& attributes);
    void computed(const broker::SubscriptionView& view);
    void computed(const broker::NodeView& node, NodeId id);
    void computed(const broker::NodeView& node);
    void computed(const broker::NodeView& node, broker::Catching catching);
    void computed(const broker::ClusterView& view);
    void computed(const broker::Rotated& rotation);
    void computed(const broker::KeyView& view);

    void field(const char* name, const std::string& text, unsigned shown);
    void field(const char* name, bool truth, unsigned shown);
    void field(const char* name, std::int64_t number, unsigned shown);
    void field(const char* name, std::uint64_t number, unsigned shown);
    void field(const char* name, Stamp time, unsigned shown);
    void field(const char* name, broker::QueueId id, unsigned shown);
    void field(const char* name, NodeId id, unsigned) { field(name, id.value, Shown::digits); }
    void field(const char* name, std::optional<broker::SplitStage> stage, unsigned) {
        json_.text(name, stage ? name_of(*stage) : "");
    }
    template <class T>
    void field(const char* name, const std::vector<T>& list, unsigned shown) {
        if ((shown & Shown::if_set) && list.empty()) return;
        json_.begin_list(name);
        for (const auto& each : list) element(each, shown);
        json_.end_list();
    }
    template <class T>
    void field(const char* name, const T& value, unsigned shown) {
        if constexpr (std::is_enum_v<T>) {
            json_.text(name, name_of(value));
        } else if constexpr (std::is_integral_v<T>) {
            field(name, std::int64_t{value}, shown);
        } else if constexpr (requires { *value; }) {
            if (value) field(name, *value, shown);
        } else if constexpr (requires { value.value; }) {
            field(name, value.value, shown);
        } else if constexpr (requires { value.count(); }) {
            field(name, value.count(), shown);
        } else {
            JsonFields(json_.begin_object(name), context | shown).write(value);
            json_.end_object();
        }
    }

private:
    void element(const std::string& text, unsigned shown);
    void element(std::uint64_t id, unsigned) { element(std::to_string(id), 0); }
    void element(const auto& value, unsigned shown) {
        if constexpr (requires { value.value; }) {
            element(value.value, shown);
        } else {
            JsonFields(json_.begin_object(), context | shown).write(value);
            json_.end_object();
        }
    }

    JsonWriter& json_;
};

}  // namespace cmq::protocol
