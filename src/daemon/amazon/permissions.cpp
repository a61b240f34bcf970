// AddPermission and RemovePermission, which edit the stored Policy of a queue or topic.

#include "amazon/kept.h"
#include "api/attributes.h"
#include "base/text.h"

namespace cmq::amazon {
namespace {

bool is_for_topic(const Talk& talk) { return talk.dialect == Dialect::sns_query; }

Checked<std::string_view> permission_label_in(const Talk& talk) {
    constexpr std::size_t bytes_max = 80;
    const auto label = CMQ_TRY(talk.input().required("Label"));
    if (label.size() <= bytes_max && has_only(label, "-_")) return label;
    return refuse(errors::invalid, "Label has 1 to 80 letters, digits, hyphens or underscores.");
}

Checked<std::vector<std::string_view>> required_texts(const Talk& talk, const std::string& name) {
    auto all = CMQ_TRY(talk.input().texts(name));
    if (!all.empty()) return all;
    return refuse(errors::missing, "The request must contain the parameter " + name + '.');
}

/// A policy has a single value in place of a list of one.
Json one_or_list(const Json& list) { return list.size() == 1 ? list.front() : list; }

Checked<Json> principals_in(const Talk& talk) {
    constexpr std::size_t account_digits = 12;
    auto all = Json::array();
    for (const auto id :
         CMQ_TRY(required_texts(talk, is_for_topic(talk) ? "AWSAccountId" : "AWSAccountIds"))) {
        if (id.size() != account_digits || !parse_digits(id))
            return refuse(errors::invalid, quoted_text(id) + " is not an account id of 12 digits.");
        all.push_back(root_arn_of(id));
    }
    return one_or_list(all);
}

Checked<Json> permitted_actions_in(const Talk& talk) {
    const bool is_topic = is_for_topic(talk);
    const auto is_known = [is_topic](std::string_view name) {
        if (is_topic) return name == "Receive" || has_action(Dialect::sns_query, name);
        return name == "*" || has_action(Dialect::sqs_query, name);
    };
    auto all = Json::array();
    for (const auto name : CMQ_TRY(required_texts(talk, is_topic ? "ActionName" : "Actions"))) {
        if (!is_known(name))
            return refuse(errors::invalid,
                          "Policy statement action out of service scope: " + quoted_text(name));
        all.push_back(std::string(is_topic ? "SNS:" : "SQS:").append(name));
    }
    return one_or_list(all);
}

Checked<std::string_view> policy_owner_in(const Talk& talk) {
    if (!is_for_topic(talk)) return talk.queue();
    const auto name = name_in(CMQ_TRY(talk.input().required("TopicArn")), "sns");
    if (name && broker::is_topic_name(*name)) return *name;
    return refuse(errors::invalid, "TopicArn must be the ARN of a topic.");
}

/// Returns the policy with its statements as a list.
Checked<Json> editable_policy(const Talk& talk, const std::string& arn, const std::string& stored) {
    if (stored.empty() && is_for_topic(talk)) return default_topic_policy(arn);
    Json policy{{"Version", "2008-10-17"}, {"Id", arn + "/SQSDefaultPolicy"}};
    if (!stored.empty()) policy = CMQ_TRY(object_in("Policy", stored));
    auto& statements = policy["Statement"];
    if (!statements.is_array()) {
        auto list = Json::array();
        if (!statements.is_null()) list.push_back(statements);
        statements = list;
    }
    return policy;
}

/// Adds a statement with a label that the policy does not have yet. If `added` is null, removes the
/// statement with that label. The policy is read and then written, so one of two concurrent edits
/// may be lost. That is tolerated, because no policy is enforced.
Next edit_policy(Talk& talk, std::string_view label, const Json& added) {
    const auto name = CMQ_TRY(policy_owner_in(talk));
    CMQ_TRY(talk.permits(broker::SetQueueAttributes{name, {}}));
    const bool is_topic = is_for_topic(talk);
    const auto space = is_topic ? space_of(talk.space, broker::Kind::topic) : talk.space;
    const auto edit = [=, &talk](const broker::QueueView& view) -> Next {
        const auto arn = talk.arn_of(is_topic ? "sns" : "sqs", name);
        const auto stored = labels_of(view.attributes, attribute_label).value("Policy", "");
        auto policy = CMQ_TRY(editable_policy(talk, arn, stored));
        auto& statements = policy["Statement"].get_ref<Json::array_t&>();
        const auto removed = std::erase_if(statements, [label](const Json& one) {
            return one.contains("Sid") && one.at("Sid") == Json(label);
        });
        const auto wrong = "Value " + std::string(label) + " for parameter Label is invalid. ";
        if (added.is_null()) {
            if (removed == 0 && is_topic) return finish();
            if (removed == 0) return refuse(errors::invalid, wrong + "Reason: can't find label.");
        } else {
            if (removed > 0)
                return refuse(errors::invalid, is_topic ? "Statement already exists."
                                                        : wrong + "Reason: Already exists.");
            statements.emplace_back(added)["Resource"] = arn;
        }
        const auto text = talk.keep(statements.empty() ? "" : to_text(policy));
        if (!text.empty() && !object_in("Policy", text))
            return refuse(errors::over_limit, "The Policy would have more than 20480 bytes.");
        broker::SetQueueAttributes set{name, {}};
        keep_attribute(talk, set.attributes, "Policy", text);
        return finish_with(broker::Command{space, set});
    };
    const broker::Query query{space, broker::GetQueue{name}};
    if (!is_topic) return ask<broker::QueueView>(query, edit);
    return ask<broker::QueueView>(query, {&errors::no_topic, "Topic does not exist"}, edit);
}

}  // namespace

Next add_permission(Talk& talk) {
    const auto label = CMQ_TRY(permission_label_in(talk));
    const auto principals = CMQ_TRY(principals_in(talk));
    const auto actions = CMQ_TRY(permitted_actions_in(talk));
    Json statement{{"Sid", label}, {"Effect", "Allow"}};
    statement["Principal"]["AWS"] = principals;
    statement["Action"] = actions;
    return edit_policy(talk, label, statement);
}

Next remove_permission(Talk& talk) {
    const auto label = CMQ_TRY(permission_label_in(talk));
    return edit_policy(talk, label, Json());
}

}  // namespace cmq::amazon
