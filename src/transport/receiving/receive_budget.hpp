// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Divides the memory for received tells among peers (sessions.md, Delivery).
///
/// All peers share one limit, yet a peer whose tells are kept for long must not stop the others. Each lane of
/// an address has an *account* of the bytes that muster's queues keep, and a *window* of credit for further
/// bytes. A lane gets credit while the node's total is below the limit, and a member's lane also while its
/// account is below an equal share.
///
/// The totals are the sums of the accounts and of the windows, over all loops. An account ends only when it
/// is empty, and a lane gives its window back when it ends, so neither total drifts.
#include "transport/common/context.hpp"
#include "wire/session_frames.hpp"
#include <functional>
#include <map>
#include <vector>

namespace muster::transport {

class Assembly;

/// What sinks keep of the tells of one lane of one address, and whether they pause it. Thread-safe.
class ReceiveAccount final : public wire::RecipientGate {
public:
    /// `total` counts the copies of all lanes, and `buffers` their receive buffers. `released` is called on
    /// the thread that ends the last hold, or the last pause, or that changes the rules.
    ReceiveAccount(const std::shared_ptr<RetainedBytes>& total, std::shared_ptr<const RetainedBytes> buffers,
                   wire::Lane lane, std::function<void()> released)
        : kept_(0, total), total_(*total), buffers_(std::move(buffers)), lane_(lane),
          released_(std::move(released)) {}
    ~ReceiveAccount() override;

    std::shared_ptr<void> hold() override;
    bool is_reply_lane() const noexcept override { return lane_ == wire::Lane::Reply; }
    bool lends_receive_buffers() const noexcept override {
        return buffers_->has_room_for_queues() &&
               total_.has_room_for_queues(uncharged_.load(std::memory_order_relaxed));
    }
    bool lends_large_payloads() const noexcept override { return total_.has_room_for_queues(); }
    /// The size of the block whose tell is being delivered. It is charged only afterwards, if a sink keeps
    /// it.
    void set_uncharged(std::size_t bytes) noexcept { uncharged_.store(bytes, std::memory_order_relaxed); }
    wire::Lane lane() const noexcept { return lane_; }
    /// As hold(), but the transport's own, which also stops the lane of replies.
    std::shared_ptr<void> pause() { return count_in(pauses_); }
    bool is_paused() const noexcept { return pauses_.load(std::memory_order_acquire) != 0; }
    bool is_held_by_sink() const noexcept { return holds_.load(std::memory_order_acquire) != 0; }
    bool is_held() const noexcept { return is_held_by_sink() || is_paused(); }
    /// How many tells have taken the lane's detour. Only for the thread of its I/O loop.
    std::uint64_t detoured() const noexcept { return detoured_; }
    std::uint64_t add_detoured() noexcept { return ++detoured_; }
    /// How many of those the node's loop has delivered, or has dropped after the end of their session.
    std::uint64_t detoured_done() const noexcept { return detoured_done_.load(std::memory_order_acquire); }
    void set_detoured_done(std::uint64_t tells) noexcept {
        detoured_done_.store(tells, std::memory_order_release);
    }
    /// Keeps the account alive, so a peer that reconnects finds its balance again.
    std::shared_ptr<RetainedBytes> kept() { return {shared_from_this(), &kept_}; }
    std::size_t kept_bytes() const noexcept { return kept_.bytes(); }

private:
    void on_rules_changed() override { released_(); }
    std::shared_ptr<void> count_in(std::atomic<std::size_t>& count);

    RetainedBytes kept_;
    const RetainedBytes& total_; ///< owned by kept_
    const std::shared_ptr<const RetainedBytes> buffers_;
    const wire::Lane lane_;
    const std::function<void()> released_;
    std::atomic<std::size_t> holds_{0};
    std::atomic<std::size_t> pauses_{0};
    std::atomic<std::size_t> uncharged_{0};
    std::uint64_t detoured_ = 0;
    std::atomic<std::uint64_t> detoured_done_{0};
};

/// Any member may use what is free, and always its equal share. Non-members get half of the limit and no
/// share. Runtime's thread.
class ReceiveBudget {
public:
    /// `released` is called on the Runtime's thread after a gate of that address has opened, or has changed
    /// its rules.
    ReceiveBudget(Context& context, UniqueFunction<void(const Address&)> released);

    std::shared_ptr<ReceiveAccount> account(const Address& peer, wire::Lane lane);
    /// As RecipientGate::take_rule_update(), for the ordinary lane of `peer`.
    wire::RuleUpdate take_rule_update(const Address& peer, const void* reader, bool wants_all);
    /// Whether sinks may get more tells of this account, as far as memory goes.
    bool has_room(const ReceiveAccount& account, bool acquainted) const noexcept {
        return kept_->has_room(acquainted) || (acquainted && account.kept_bytes() < share());
    }

    /// The largest credit window for a lane that has `window` now.
    std::size_t window_max(std::size_t window, bool acquainted) const noexcept;
    /// A lane's window counts from add_lane() until remove_lane().
    void add_lane(std::size_t window) noexcept;
    void remove_lane(std::size_t window) noexcept;
    void window_changed(std::size_t from, std::size_t to) noexcept {
        windows_.set(windows_.own() + to - from);
    }
    /// A member's lane registers its assembly for as long as it lives.
    void add_assembly(Assembly& assembly) { assemblies_.push_back(&assembly); }
    void remove_assembly(Assembly& assembly) noexcept { std::erase(assemblies_, &assembly); }
    /// For a lane that waits for assembly memory: takes the reservations of stalled tells back. Other
    /// loops do so in their next sweep().
    void set_stalled_tells_aside();
    /// Forgets accounts that neither a lane nor a sink uses, and reports the paused recipients. True if there
    /// are any.
    bool sweep();
    /// Invariants (ENSURE), at the end of an input. sweep() also adds up the accounts.
    void check() const noexcept;

private:
    std::size_t share() const noexcept {
        return context_.options.retained_bytes_max / std::max<std::size_t>(account_count_.total(), 1);
    }
    void set_own_stalled_tells_aside();
    bool sweep_recipients();
    void check_accounts() const;

    Context& context_;
    UniqueFunction<void(const Address&)> released_;
    const std::shared_ptr<RetainedBytes> kept_;
    std::map<std::pair<Address, wire::Lane>, std::weak_ptr<ReceiveAccount>> accounts_;
    BudgetShare account_count_;
    BudgetShare windows_;
    std::size_t lanes_ = 0; ///< whose windows are in windows_
    std::vector<Assembly*> assemblies_;
    std::uint64_t shortages_seen_ = 0; ///< of NodeBudgets::assembly_shortages
    Instant next_stall_check_{};
};

} // namespace muster::transport
