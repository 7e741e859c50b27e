// SPDX-License-Identifier: Apache-2.0
#include <muster/node/awaited_send.hpp>

#include "net/send_budget.hpp"
#include <cstring>
#include <muster/wire/payload.hpp>

namespace muster::detail {
namespace {

/// Each takes about a kilobyte of the stack.
constexpr unsigned nested_resumes_max = 32;
thread_local unsigned nested_resumes = 0;
thread_local bool coroutine_sends = false;

} // namespace

void AwaitedSend::complete(result<void> outcome) {
    if ((state_.fetch_or(is_claimed, std::memory_order_relaxed) & is_claimed) != 0) return;
    if (!outcome) outcome_ = std::move(outcome);
    if ((state_.fetch_or(is_stored, std::memory_order_acq_rel) & is_forwarded) != 0)
        waiter_->complete(take_outcome());
}

bool AwaitedSend::is_over() const noexcept {
    const unsigned state = state_.load(std::memory_order_acquire);
    return (state & is_claimed) != 0 || ((state & is_forwarded) != 0 && waiter_->is_over());
}

void AwaitedSend::forward_to(SendCaller waiter) {
    waiter_ = std::move(waiter);
    pass_withdrawal_to(*waiter_);
    const unsigned state = state_.fetch_or(is_forwarded, std::memory_order_acq_rel);
    if ((state & is_stored) != 0) waiter_->complete(take_outcome());
}

struct TellCopy::Large {
    Large(std::string_view whole_key, const KeptTell& borrowed) : key(whole_key), tell(borrowed) {}
    std::string key;
    KeptTell tell;
};

// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): only what is written to small_ is read
TellCopy::TellCopy(std::string_view key, const Tell& tell) : tell_(tell) {
    const std::size_t bytes = key.size() + tell.target_path.size() + tell.manifest.size() +
                              tell.sender_path.value_or("").size() + tell.payload.size() +
                              tell.trace_context.size();
    if (bytes > small_.size()) {
        large_ = std::make_unique<const Large>(key, KeptTell{tell});
        key_ = large_->key;
        tell_ = large_->tell.view();
        return;
    }
    char* next = small_.data();
    const auto keep = [&next](std::string_view text) {
        const std::string_view kept{next, text.size()};
        if (!text.empty()) std::memcpy(next, text.data(), text.size());
        next += text.size();
        return kept;
    };
    const auto keep_bytes = [&keep](std::span<const std::byte> from) {
        return payload_of(keep({reinterpret_cast<const char*>(from.data()), from.size()}));
    };
    key_ = keep(key);
    tell_.target_path = keep(tell.target_path);
    tell_.manifest = keep(tell.manifest);
    if (tell.sender_path) tell_.sender_path = keep(*tell.sender_path);
    tell_.trace_context = keep_bytes(tell.trace_context);
    tell_.payload = keep_bytes(tell.payload);
    tell_.payload_owner = nullptr;
}

TellCopy::~TellCopy() = default;

bool may_go_on_sending() noexcept { return net::SendBudget::of_this_thread().may_go_on(); }

std::uint64_t note_send_yields() noexcept {
    return static_cast<std::uint64_t>(net::SendBudget::of_this_thread().on_yield());
}

void note_send_resumes(std::uint64_t ticket) noexcept {
    net::SendBudget::of_this_thread().on_resume(net::SendBudget::Ticket{ticket});
}

CoroutineSends::CoroutineSends() noexcept : was_running_(std::exchange(coroutine_sends, true)) {}

CoroutineSends::~CoroutineSends() { coroutine_sends = was_running_; }

bool CoroutineSends::is_running() noexcept { return coroutine_sends; }

NestedResume::NestedResume() noexcept { ++nested_resumes; }

NestedResume::~NestedResume() { --nested_resumes; }

bool NestedResume::is_possible() noexcept { return nested_resumes < nested_resumes_max; }

} // namespace muster::detail
