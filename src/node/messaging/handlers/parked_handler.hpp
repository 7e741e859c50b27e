// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ParkedHandler keeps the completion handler of a suspended coroutine. A UniqueFunction would allocate for
/// each call of a coroutine handler, and Asio's type of such a handler is private.
#include <array>
#include <cstddef>
#include <memory>
#include <new>
#include <utility>

namespace muster {

class ParkedHandler {
public:
    ParkedHandler() noexcept = default;
    ~ParkedHandler() { reset(); }
    ParkedHandler(const ParkedHandler&) = delete;
    ParkedHandler& operator=(const ParkedHandler&) = delete;

    explicit operator bool() const noexcept { return take_ != nullptr; }
    /// It must be empty.
    template <class Handler>
    void set(Handler handler) noexcept {
        static_assert(sizeof(Handler) <= sizeof(bytes_) && alignof(Handler) <= alignof(void*));
        new (bytes_.data()) Handler(std::move(handler));
        take_ = [](void* bytes, bool resumes) {
            Handler* const kept = std::launder(static_cast<Handler*>(bytes));
            Handler taken = std::move(*kept);
            std::destroy_at(kept);
            if (resumes) std::move(taken)();
        };
    }
    /// It is empty before the coroutine goes on, so that can park here again.
    void resume() { std::exchange(take_, nullptr)(bytes_.data(), true); }
    /// Asio then destroys the coroutine on its executor.
    void reset() noexcept {
        if (take_ != nullptr) std::exchange(take_, nullptr)(bytes_.data(), false);
    }

private:
    void (*take_)(void* bytes, bool resumes) = nullptr;
    alignas(void*) std::array<std::byte, 4 * sizeof(void*)> bytes_{};
};

} // namespace muster
