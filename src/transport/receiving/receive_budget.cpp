// SPDX-License-Identifier: Apache-2.0
#include "receive_budget.hpp"

#include "base/ensure.hpp"
#include "base/invariants.hpp"
#include "transport/link/assembly.hpp"
#include "transport/session/undelivered_bytes.hpp"

namespace muster::transport {
namespace {

/// Each check visits all lanes, however many of them wait.
constexpr std::chrono::milliseconds stall_check_interval{20};
/// In one sweep of a loop.
constexpr std::size_t reported_recipients_max = 256;

} // namespace

ReceiveAccount::~ReceiveAccount() {
    if (checks_invariants) MUSTER_ENSURE(kept_bytes() == 0, "an account leaves nothing behind in the total");
}

std::shared_ptr<void> ReceiveAccount::hold() { return is_reply_lane() ? nullptr : count_in(holds_); }

std::shared_ptr<void> ReceiveAccount::count_in(std::atomic<std::size_t>& count) {
    count.fetch_add(1, std::memory_order_acq_rel);
    return {this, [this, keep = shared_from_this(), &count](void*) {
                if (count.fetch_sub(1, std::memory_order_acq_rel) == 1) released_();
            }};
}

ReceiveBudget::ReceiveBudget(Context& context, UniqueFunction<void(const Address&)> released)
    : context_(context), released_(std::move(released)), kept_(context.budgets->kept),
      account_count_(context.budgets, &NodeBudgets::receive_accounts),
      windows_(context.budgets, &NodeBudgets::credit_windows) {}

std::shared_ptr<ReceiveAccount> ReceiveBudget::account(const Address& peer, wire::Lane lane) {
    std::weak_ptr<ReceiveAccount>& slot = accounts_[{peer, lane}];
    if (auto known = slot.lock()) return known;
    auto on_loop = [this, alive = context_.weak_from_this(), peer] {
        if (const auto keep = alive.lock()) released_(peer);
    };
    auto made = std::make_shared<ReceiveAccount>(
        kept_, context_.retained, lane, [lifeline = context_.lifeline, on_loop] {
            lifeline->use([&](net::Runtime& runtime, Counters&) { runtime.post(on_loop); });
        });
    slot = made;
    account_count_.set(accounts_.size());
    return made;
}

wire::RuleUpdate ReceiveBudget::take_rule_update(const Address& peer, const void* reader, bool wants_all) {
    const auto found = accounts_.find({peer, wire::Lane::Ordinary});
    const auto account = found == accounts_.end() ? nullptr : found->second.lock();
    return account ? account->take_rule_update(reader, wants_all) : wire::RuleUpdate{};
}

std::size_t ReceiveBudget::window_max(std::size_t window, bool acquainted) const noexcept {
    const std::size_t total = context_.options.retained_bytes_max / (acquainted ? 1 : 2);
    const std::size_t free = total - std::min(total, windows_.total() - window);
    return std::min(std::max(free, acquainted ? share() : 0), context_.options.tell_window_bytes);
}

void ReceiveBudget::add_lane(std::size_t window) noexcept {
    ++lanes_;
    window_changed(0, window);
    if (checks_invariants) check();
}

void ReceiveBudget::remove_lane(std::size_t window) noexcept {
    --lanes_;
    window_changed(window, 0);
    if (checks_invariants) check();
}

void ReceiveBudget::set_stalled_tells_aside() {
    const Instant now = context_.now();
    if (now < next_stall_check_) return;
    next_stall_check_ = now + stall_check_interval;
    ++context_.budgets->assembly_shortages;
    set_own_stalled_tells_aside();
}

void ReceiveBudget::set_own_stalled_tells_aside() {
    shortages_seen_ = context_.budgets->assembly_shortages;
    const Instant now = context_.now();
    for (Assembly* const assembly : assemblies_)
        if (assembly->set_aside_if_stalled(context_.budgets->aside, now))
            context_.counters.frames_set_aside.add();
}

bool ReceiveBudget::sweep() {
    std::erase_if(accounts_, [](const auto& entry) { return entry.second.expired(); });
    account_count_.set(accounts_.size());
    if (shortages_seen_ != context_.budgets->assembly_shortages) set_own_stalled_tells_aside();
    if (checks_invariants) check_accounts();
    return sweep_recipients();
}

bool ReceiveBudget::sweep_recipients() {
    std::size_t reported = 0;
    for (const auto& [key, weak] : accounts_) {
        const auto account = weak.lock();
        if (!account || !account->holds_recipients()) continue;
        for (const auto& paused : account->sweep(reported_recipients_max - reported)) {
            context_.reporter.report(
                event::LaneBacklog{{.kind = muster::detail::Backlog::Kind::Recipient,
                                    .name = paused.path + " from " + key.first.host_port(),
                                    .bytes = paused.excess}});
            ++reported;
        }
    }
    return reported != 0;
}

void ReceiveBudget::check() const noexcept {
    constexpr std::size_t smallest = UndeliveredBytes::window_initial;
    const std::size_t largest = std::max(smallest, context_.options.tell_window_bytes);
    const std::size_t windows = windows_.own();
    MUSTER_ENSURE(lanes_ == 0 ? windows == 0 : windows / lanes_ >= smallest && windows / lanes_ <= largest,
                  "each living lane has one window within its bounds, and no other window counts");
    MUSTER_ENSURE(windows <= windows_.total(), "the node's total includes the windows of this loop");
}

/// Other loops add to the total too, and any thread may release bytes meanwhile. So the sum may be lower.
void ReceiveBudget::check_accounts() const {
    check();
    MUSTER_ENSURE(assemblies_.size() <= lanes_, "only a living lane has an assembly");
    const std::size_t total = kept_->bytes_before_parts();
    std::size_t sum = 0;
    for (const auto& entry : accounts_)
        if (const auto account = entry.second.lock()) sum += account->kept_bytes();
    MUSTER_ENSURE(sum <= total, "the node's total includes the accounts of all peers");
}

} // namespace muster::transport
