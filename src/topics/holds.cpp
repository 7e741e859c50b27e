// SPDX-License-Identifier: Apache-2.0
#include "holds.hpp"

#include "base/ensure.hpp"
#include "mailbox/letters.hpp"
#include <muster/sharding/topics.hpp>
#include <utility>

namespace muster::topics {

static_assert(Topics::subscribed_max <= HeldTopics::listed_max, "a receipt must be able to list every topic");

void Holds::Gate::add_topic(TopicKey topic) {
    const std::scoped_lock lock{holds_->mutex_};
    if (++topics_[topic] == 1 && holders_ != 0) holds_->receipt_.reset();
}

void Holds::Gate::remove_topic(TopicKey topic) {
    const std::scoped_lock lock{holds_->mutex_};
    const auto found = topics_.find(topic);
    MUSTER_ENSURE(found != topics_.end(), "a topic is removed as often as it was added");
    if (--found->second != 0) return;
    topics_.erase(found);
    if (holders_ != 0) holds_->receipt_.reset();
}

std::shared_ptr<void> Holds::Gate::hold() {
    {
        const std::scoped_lock lock{holds_->mutex_};
        if (holders_++ == 0) {
            held_since_ = ++holds_->last_hold_;
            holds_->held_.emplace(held_since_, this);
            holds_->receipt_.reset();
        }
    }
    return mail::make_token([self = shared_from_this()] { self->release(); });
}

void Holds::Gate::release() {
    std::unique_lock lock{holds_->mutex_};
    MUSTER_ENSURE(holders_ > 0, "each hold is released once");
    if (--holders_ != 0) return;
    holds_->held_.erase(held_since_);
    holds_->receipt_.reset();
    if (holds_->told_.empty() || std::exchange(holds_->is_announced_, true)) return;
    lock.unlock();
    holds_->on_release_();
}

std::shared_ptr<const HeldTopics> Holds::receipt_for(const UniqueAddress& publisher) {
    const std::scoped_lock lock{mutex_};
    if (!held_.empty() && told_.size() < told_max) told_.insert(publisher);
    if (!receipt_) receipt_ = std::make_shared<const HeldTopics>(list_held());
    return receipt_;
}

/// A topic with several full mailboxes is listed with the one that has been full the longest. So the backlog
/// of a hung mailbox does not count against the share of one that is only busy.
HeldTopics Holds::list_held() const {
    std::map<TopicKey, std::uint16_t> mailbox_of;
    std::uint16_t number = 0;
    for (const auto& [since, gate] : held_) {
        const std::size_t before = mailbox_of.size();
        for (const auto& [topic, count] : gate->topics_) mailbox_of.emplace(topic, number);
        if (mailbox_of.size() != before) ++number;
    }

    HeldTopics receipt;
    for (const auto& [topic, mailbox] : mailbox_of) {
        receipt.held.push_back(topic);
        receipt.mailboxes.push_back(mailbox);
    }
    return receipt;
}

std::set<UniqueAddress> Holds::take_told() {
    const std::scoped_lock lock{mutex_};
    is_announced_ = false;
    return std::exchange(told_, {});
}

} // namespace muster::topics
