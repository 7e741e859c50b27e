// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The metrics and log codes of this layer.
#include "base/telemetry_types.hpp"

namespace muster::telemetry {

constexpr MetricRow topics_metrics[] = {
    // Shards, entities and topics
    {{"sharding.topics.published"}, Kind::Counter, "publications, with or without subscribers"},
    {{"sharding.topics.dropped.not_queued"},
     Kind::Counter,
     "copies lost to a full window or queue, their size, no route or a cancelled call"},
    {{"sharding.topics.dropped.catch_up"},
     Kind::Counter,
     "publications of a new `Topics` that a member may have missed"},
    {{"sharding.topics.dropped.unsubscribed"}, Kind::Counter, "received after the last subscriber ended"},
    {{"sharding.topics.dropped.unread"},
     Kind::Counter,
     "pushed out of the full queue of a typed subscription"},
    {{"sharding.topics.dropped.predecessor"}, Kind::Counter, "meant for an earlier process at this address"},
    {{"sharding.topics.dropped.malformed"},
     Kind::Counter,
     "malformed subscription updates, paths, marks and receipts"},
    {{"sharding.topics.subscriber_failed"}, Kind::Counter, "subscribers that threw"},
};

constexpr LogRow topics_log_codes[] = {
    // Shards, entities and topics
    {{"sharding.topics.catch_up_full"},
     "warning",
     "a new `Topics` can keep no more publications of `topic` for members whose subscriptions it does not "
     "know yet"},
    {{"sharding.topics.catch_up_incomplete"},
     "warning",
     "a new `Topics` has given up learning the subscriptions of `members`, such as `member`; they may have "
     "missed `publications`"},
    {{"sharding.topics.publication_dropped"},
     "warning",
     "`publish` has skipped so many subscribing `nodes` of `topic`, or `node` misses a publication of an "
     "entity; each at most once a minute"},
    {{"sharding.topics.filters_ignored"},
     "error",
     "a member runs 0.15.0, so its publications miss so many `subscriptions`, such as that of `filter`"},
    {{"sharding.topics.leave_incomplete"},
     "error",
     "a leave has given up unsent publications, or messages that a reader was working off"},
    {{"sharding.topics.left_unread"},
     "warning",
     "a leave has dropped `messages` of subscriptions whose readers had stopped reading"},
    {{"sharding.topics.reader_behind"},
     "warning",
     "`next` of a `reader` has failed, because its full queue has `dropped` messages; at most once a minute"},
    {{"sharding.subscriber.threw"}, "error", "a subscriber of `topic` threw"},
};

} // namespace muster::telemetry
