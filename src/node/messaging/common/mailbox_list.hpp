// SPDX-License-Identifier: Apache-2.0
#pragma once
/// MailboxList: finds a Dispatcher's mailboxes again when its node ends.
#include "base/sweep_threshold.hpp"
#include "mailbox/mailbox.hpp"
#include <algorithm>
#include <memory>
#include <mutex>
#include <vector>

namespace muster {

/// It owns no mailbox, and forgets those that are gone whenever it has doubled. Thread-safe.
class MailboxList {
public:
    /// Where a walk begins. It runs backwards, so that forgetting may repeat a mailbox but skips none.
    static constexpr std::size_t walk_start = SIZE_MAX;

    void add(std::weak_ptr<mail::Mailbox> mailbox) {
        const std::scoped_lock lock{mutex_};
        sweep_.sweep_if_reached(mailboxes_, [](const auto& one) { return one.expired(); });
        mailboxes_.push_back(std::move(mailbox));
    }

    bool was_used() const {
        const std::scoped_lock lock{mutex_};
        return !mailboxes_.empty();
    }

    /// The next mailboxes of a walk, at most step_max. `position` is 0 after the last step.
    std::vector<std::shared_ptr<mail::Mailbox>> step(std::size_t& position) const {
        std::vector<std::shared_ptr<mail::Mailbox>> found;
        const std::scoped_lock lock{mutex_};
        const std::size_t end = std::min(position, mailboxes_.size());
        position = end - std::min(end, step_max);
        for (std::size_t i = position; i < end; ++i)
            if (auto mailbox = mailboxes_[i].lock()) found.push_back(std::move(mailbox));
        return found;
    }

    /// A whole walk.
    template <class Visit>
    void for_each(const Visit& visit) const {
        for (std::size_t position = walk_start; position != 0;)
            for (const auto& mailbox : step(position)) visit(*mailbox);
    }

private:
    static constexpr std::size_t step_max = 1024;

    mutable std::mutex mutex_;
    std::vector<std::weak_ptr<mail::Mailbox>> mailboxes_;
    SweepThreshold sweep_;
};

} // namespace muster
