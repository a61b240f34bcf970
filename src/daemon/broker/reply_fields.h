// broker/reply_fields.h: lists the fields of broker replies, for api/answer_fields.h to encode.
#pragma once

#include "api/answer_fields.h"
#include "broker/reply.h"

namespace cmq::broker {

void fields(auto& visit, Extends<QueueList> auto& list) { queue_list_fields(visit, list); }

void fields(auto& visit, Extends<QueuesCounted> auto& list) { queue_list_fields(visit, list); }

void fields(auto& visit, Extends<ShardPlan> auto& plan) { shard_plan_fields(visit, plan); }

void fields(auto& visit, Extends<Rotated> auto& rotation) { rotation_fields(visit, rotation); }

void fields(auto& visit, Extends<SubscriptionList> auto& list) {
    subscription_list_fields(visit, list);
}

void fields(auto& visit, Extends<SubscriptionList::Item> auto& item) {
    subscription_item_fields(visit, item);
    visit(6, item.route);
    visit.flatten("filterTag", item.route);
    visit(7, "failureSummary", item.failures);
}

void fields(auto& visit, Extends<TopicView> auto& topic) {
    topic_fields(visit, topic.queue, topic.queue.ready, topic);
}

void fields(auto& visit, Extends<SubscriptionView> auto& view) {
    subscription_fields(visit, view.queue, view);
}

void fields(auto& visit, Extends<AttributesSet> auto& set) {
    visit(1, "queueId", set.id);
    visit(2, set.attributes);
    visit.computed(set.attributes);
}

void fields(auto& visit, Extends<ScheduleList> auto& list) {
    visit(1, "scheduleList", list.schedules);
}

void fields(auto& visit, Extends<TrackFound> auto& found) { visit(1, "traceList", found.lines); }

void fields(auto& visit, Extends<Peeked::Item> auto& item) {
    visit(1, item.sequence);
    visit(2, item.id);
    visit(3, item.body);
    visit(4, item.phase);
    visit(5, item.enqueued);
    visit(6, item.until);
    visit(7, item.receives);
    visit(8, item.origin);
    visit(9, item.copy);
    visit(10, item.result);
    visit(12, item.holder_id);
    visit(14, item.salt);
    peeked_fields(visit, item);
    visit(15, "lastError", item.last_error, Shown::if_set | Shown::any_bytes);
}

void fields(auto& visit, Extends<Peeked> auto& page) {
    visit(1, page.items);
    visit(2, "nextSequence", page.next);
    visit(3, page.ticket);
    visit(4, page.lost_jobs);
    visit(5, page.hides_bodies);
}

}  // namespace cmq::broker
