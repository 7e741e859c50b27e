// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ParkedCalls: the CoroutineCalls of one loop or strand whose coroutines wait for another tell.
///
/// A parked call and its coroutine own each other, and count as work of their executor. So while any is
/// parked, the loop or strand holds a token whose end frees them all, also if it never runs again.
#include "mailbox/letters.hpp"
#include <memory>
#include <vector>

namespace muster {

class CoroutineCall;

/// For the thread of its loop, or inside its strand.
class ParkedCalls : public std::enable_shared_from_this<ParkedCalls> {
public:
    /// The coroutine of a further call ends with that call.
    static constexpr std::size_t calls_max = 1024;

    bool is_full() const noexcept { return calls_.size() >= calls_max; }
    /// The one that has run last, and so is likely in the cache. Null if there is none.
    CoroutineCall* last() const noexcept { return calls_.empty() ? nullptr : calls_.back().get(); }
    std::shared_ptr<CoroutineCall> take_last() noexcept {
        std::shared_ptr<CoroutineCall> call = std::move(calls_.back());
        calls_.pop_back();
        return call;
    }
    /// After take_last(). It leaves `call` and returns false if that needs add(), for a token.
    bool put_back(std::shared_ptr<CoroutineCall>& call) {
        if (has_token_) calls_.push_back(std::move(call));
        return has_token_;
    }
    /// Returns a token if none is out. The caller must then have it destroyed soon, on the same executor.
    [[nodiscard]] mail::Token add(std::shared_ptr<CoroutineCall> call);

private:
    void clear() noexcept;

    std::vector<std::shared_ptr<CoroutineCall>> calls_;
    bool has_token_ = false;
};

} // namespace muster
