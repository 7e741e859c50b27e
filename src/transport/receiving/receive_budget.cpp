// SPDX-License-Identifier: Apache-2.0
#include "receive_budget.hpp"

#include "transport/link/assembly.hpp"

namespace muster::transport {
namespace {

/// Each check visits all lanes, however many of them wait.
constexpr std::chrono::milliseconds stall_check_interval{20};

} // namespace

std::shared_ptr<void> ReceiveAccount::hold() {
    if (is_reply_lane()) return nullptr;
    holds_.fetch_add(1, std::memory_order_acq_rel);
    return {this, [self = shared_from_this()](void*) {
                if (self->holds_.fetch_sub(1, std::memory_order_acq_rel) == 1) self->released_();
            }};
}

ReceiveBudget::ReceiveBudget(Context& context, UniqueFunction<void(const Address&)> released)
    : context_(context), released_(std::move(released)),
      kept_(std::make_shared<RetainedBytes>(context.options.retained_bytes_max)),
      aside_(context.options.assembly_bytes_max) {}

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
    return made;
}

std::size_t ReceiveBudget::window_max(std::size_t window, bool acquainted) const noexcept {
    const std::size_t total = context_.options.retained_bytes_max / (acquainted ? 1 : 2);
    const std::size_t free = total - std::min(total, windows_ - window);
    return std::min(std::max(free, acquainted ? share() : 0), context_.options.tell_window_bytes);
}

void ReceiveBudget::set_stalled_tells_aside() {
    const Instant now = context_.now();
    if (now < next_stall_check_) return;
    next_stall_check_ = now + stall_check_interval;
    for (Assembly* const assembly : assemblies_)
        if (assembly->set_aside_if_stalled(aside_, now)) context_.counters.frames_set_aside.add();
}

void ReceiveBudget::sweep() {
    std::erase_if(accounts_, [](const auto& entry) { return entry.second.expired(); });
}

} // namespace muster::transport
