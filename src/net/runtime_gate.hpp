// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The way from any thread to a node's Runtime and transport (architecture.md, Threads).
#include "base/fork.hpp"
#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <muster/net/runtime.hpp>

namespace muster {

/// Lets calls through side by side until the node ends: a thread that copies a large tell holds up no other
/// one. A std::shared_mutex would keep close() waiting for as long as some thread always tells.
/// It is closed in a forked child that lacks the Runtime's threads.
class RuntimeGate {
public:
    explicit RuntimeGate(net::Runtime& runtime) noexcept : runtime_(runtime) {}
    RuntimeGate(const RuntimeGate&) = delete;
    RuntimeGate& operator=(const RuntimeGate&) = delete;

    /// Calls `use(runtime)` unless the gate is closed; says whether it did. Any thread, also inside `use`.
    template <class Use>
    bool pass(Use&& use) {
        if (made_.refuses_use()) return false;
        const Passage passage{*this};
        if (passage.is_open) use(runtime_);
        return passage.is_open;
    }
    bool is_closed() const noexcept {
        return is_orphaned() || (stripes_[0].calls.load(std::memory_order_acquire) & closed) != 0;
    }
    bool is_orphaned() const noexcept { return made_.is_orphaned(); }
    /// Lets no further call through, and waits for those inside. Once, and not inside pass().
    void close() noexcept {
        for (Stripe& stripe : stripes_) stripe.calls.fetch_or(closed, std::memory_order_acq_rel);
        for (const Stripe& stripe : stripes_)
            for (std::uint32_t now = stripe.calls; now != closed; now = stripe.calls) stripe.calls.wait(now);
    }

private:
    static constexpr std::uint32_t closed = 1U << 31;
    static constexpr unsigned stripe_bits = 6;

    struct alignas(64) Stripe {
        std::atomic<std::uint32_t> calls{0}; ///< how many are inside, and `closed`
    };
    struct Passage {
        /// Any stripe would do. A hash of the stack's address gives most threads a cache line of their own.
        explicit Passage(RuntimeGate& gate) noexcept
            : calls(gate.stripes_[(reinterpret_cast<std::uintptr_t>(this) >> 20U) * 0x9e37'79b9'7f4a'7c15U >>
                                  (64 - stripe_bits)]
                        .calls),
              is_open((calls.fetch_add(1, std::memory_order_acquire) & closed) == 0) {}
        Passage(const Passage&) = delete;
        Passage& operator=(const Passage&) = delete;
        ~Passage() {
            if (calls.fetch_sub(1, std::memory_order_release) == (closed | 1)) calls.notify_all();
        }
        std::atomic<std::uint32_t>& calls;
        const bool is_open;
    };

    net::Runtime& runtime_;
    const ForkStamp made_{};
    std::array<Stripe, 1U << stripe_bits> stripes_;
};

/// A gate that closes when the loop of `runtime` begins to destroy its work. Any thread.
std::shared_ptr<RuntimeGate> context_gate(net::Runtime& runtime);
/// A gate that closes once that work is destroyed, for handles that may outlive `runtime`. Any thread.
std::shared_ptr<RuntimeGate> lifetime_gate(net::Runtime& runtime);

} // namespace muster
