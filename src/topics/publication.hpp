// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A call of Topics::async_publish that is under way.
#include <muster/node/completion.hpp>
#include <mutex>

namespace muster::topics {

/// It completes when each of its parts is settled, with the first error, or with closed if it is destroyed
/// before. It begins with one part, which its creator settles after adding the others. Thread-safe.
class Publication {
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
    const bool skips_unreachable_;
    const Caller::element_type& caller_; ///< kept by complete_
    std::mutex mutex_;
    std::size_t unsettled_ = 1;
    std::size_t parts_ = 0; ///< without the first
    std::size_t skipped_ = 0;
    detail::Completer<result<void>> complete_;
    result<void> outcome_;
};

} // namespace muster::topics
