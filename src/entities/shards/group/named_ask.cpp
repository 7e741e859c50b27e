// SPDX-License-Identifier: Apache-2.0
#include "named_ask.hpp"

#include "interruption.hpp"
#include "message_subject.hpp"

namespace muster::sharding {

void name_recipient(Error& error, std::string_view group, std::size_t shard, std::string_view key) {
    remove_interruption_mark(error);
    // The subject of an ask that was sent is the group's path on the owner.
    const auto target = ActorAddress::parse(error.subject);
    error.subject = message_subject(group, shard, key) + (target ? " on " + target->node().host_port() : "");
}

NamedAsk::NamedAsk(const std::shared_ptr<ShardGroup::Impl>& group, std::size_t shard, std::string_view key,
                   NodeInternals::Asker asker)
    : group_(group), name_(group->options().name), key_(key.substr(0, key_bytes_shown + 1)), shard_(shard),
      asker_(std::move(asker)) {}

void NamedAsk::complete(result<Answer> answer) {
    if (!answer) note_failure(answer);
    asker_->complete(std::move(answer));
}

void NamedAsk::complete_at_once(result<Answer> answer) {
    if (!answer) note_failure(answer);
    asker_->complete_at_once(std::move(answer));
}

void NamedAsk::note_failure(result<Answer>& answer) const {
    if (asker_->is_over()) return;
    Error error = std::move(answer).error();
    name_recipient(error, name_, shard_, key_);
    if (const auto group = group_.lock()) group->meter().note_failed_ask(error);
    answer = std::move(error);
}

} // namespace muster::sharding
