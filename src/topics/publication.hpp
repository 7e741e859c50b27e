// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A call of Topics::async_publish that is under way.
#include <muster/node/completion.hpp>
#include <muster/transport/transport.hpp>
#include <mutex>
#include <vector>

namespace muster::topics {

/// The window of its node needs no care: the receipt of the next mark settles a tell that was never sent.
inline void fail_if_waiting(const WaitTicket& ticket, TellResult result) {
    if (WaitTicket::Done done = ticket.withdraw()) done(result);
}

/// It completes when each of its parts is settled, with the first error, or with closed if it is destroyed
/// before. It begins with one part, which its creator settles after adding the others. Thread-safe.
class Publication : public std::enable_shared_from_this<Publication> {
public:
    using Caller = std::shared_ptr<detail::Completable<result<void>>>;

    Publication(Caller caller, bool skips_unreachable) noexcept
        : skips_unreachable_(skips_unreachable), caller_(*caller), complete_(std::move(caller)) {}

    bool skips_unreachable() const noexcept { return skips_unreachable_; }
    void add_parts(std::size_t count) {
        const std::scoped_lock lock{mutex_};
        unsettled_ += count;
        parts_ += count;
    }
    /// For the owner of a part whose node leaves, before it settles that part without an error. A publication
    /// that has skipped all of its nodes fails, since it is safe to repeat and nobody has it.
    void note_skipped() {
        const std::scoped_lock lock{mutex_};
        ++skipped_;
    }
    /// For the owner of a part that is not settled.
    bool is_cancelled() const noexcept { return caller_.is_over(); }
    /// For the tell of a part, which a cancellation withdraws.
    void add_ticket(const WaitTicket& ticket) {
        std::unique_lock lock{mutex_};
        if (!is_withdrawn_) return tickets_.push_back(ticket);
        lock.unlock();
        fail_if_waiting(ticket, TellResult::Full);
    }
    /// For its creator, after settling the first part.
    void watch_cancellation() {
        const std::scoped_lock lock{mutex_};
        if (unsettled_ == 0) return;
        caller_.on_give_up([weak = weak_from_this()](Caller::element_type& caller, Error why) {
            caller.complete(std::move(why));
            if (const auto self = weak.lock()) self->withdraw();
        });
    }
    void settle(result<void> outcome) {
        const std::scoped_lock lock{mutex_};
        if (outcome_) outcome_ = std::move(outcome);
        if (--unsettled_ != 0) return;
        if (outcome_ && skipped_ != 0 && skipped_ == parts_)
            outcome_ =
                Error{Errc::not_found, "publication", "all nodes that subscribe to the topic are leaving"};
        complete_(std::move(outcome_));
    }

private:
    void withdraw() {
        std::unique_lock lock{mutex_};
        is_withdrawn_ = true;
        const std::vector<WaitTicket> tickets = std::exchange(tickets_, {});
        lock.unlock();
        for (const WaitTicket& ticket : tickets) fail_if_waiting(ticket, TellResult::Full);
    }

    const bool skips_unreachable_;
    Caller::element_type& caller_; ///< kept by complete_
    std::mutex mutex_;
    std::size_t unsettled_ = 1;
    std::size_t parts_ = 0; ///< without the first
    std::size_t skipped_ = 0;
    bool is_withdrawn_ = false;
    std::vector<WaitTicket> tickets_; ///< at most one for each part
    detail::Completer<result<void>> complete_;
    result<void> outcome_;
};

} // namespace muster::topics
