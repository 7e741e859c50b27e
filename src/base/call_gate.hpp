// SPDX-License-Identifier: Apache-2.0
#pragma once
/// CallGate: protection against an owner that ends on another thread.
///
/// A thread holds a *guard* while it uses what the gate protects. The owner *closes* the gate before it ends:
/// later guards are refused, and it waits for those that other threads hold. An owner that ends only one of
/// several guarded things marks that one as ended, and then *drains* the gate, which waits in the same way
/// and leaves it open. Guards never wait, and do not exclude each other.
///
/// A thread's outermost guard on a gate costs two atomic instructions, and a *nested* one none. So
/// hold one around a batch of work, unless that runs application code for which the owner must not wait.
/// Detecting the nesting takes a thread-local variable, which is a call in a shared library. A *leaf* guard
/// does without it, and is for a call per message that is rarely nested.
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace muster {

template <std::size_t Stripes>
class StripedGate;

/// Lives on the stack. A thread's guards end in the reverse order of their beginning, so none is held
/// across the suspension of a coroutine. Its holder keeps the gate alive: close() does not.
class GateGuard {
public:
    template <std::size_t Stripes>
    explicit GateGuard(StripedGate<Stripes>& gate) noexcept
        : gate_(&gate), word_(counted_at(&gate)), is_nested_(word_ != nullptr), outer_(innermost) {
        innermost = this;
        if (is_nested_) {
            is_open_ = !gate.is_closed();
            return;
        }
        // Any stripe would do. A hash of a thread-local address gives most threads a cache line of their own.
        word_ = &gate.word_for(reinterpret_cast<std::uintptr_t>(&innermost) >> 12U);
        is_open_ = enter(*word_);
    }
    ~GateGuard() {
        innermost = outer_;
        if (!is_nested_) leave(*word_);
    }
    GateGuard(const GateGuard&) = delete;
    GateGuard& operator=(const GateGuard&) = delete;

    /// False if the gate has refused it.
    explicit operator bool() const noexcept { return is_open_; }

private:
    template <std::size_t Stripes>
    friend class StripedGate;

    /// The number of outermost guards in a stripe, and two flags.
    using Word = std::atomic<std::uint32_t>;
    static constexpr std::uint32_t closed = 1U << 31U;
    /// Set by a thread that waits, and cleared by the guard that empties the stripe. So that thread goes on
    /// even if the next guard has begun before it wakes.
    static constexpr std::uint32_t awaited = 1U << 30U;
    static constexpr std::uint32_t count_mask = awaited - 1;

    /// Counts a guard, also one that is refused. False if the gate is closed.
    static bool enter(Word& word) noexcept {
        return (word.fetch_add(1, std::memory_order_acquire) & closed) == 0;
    }
    [[gnu::always_inline]] static void leave(Word& word) noexcept {
        std::uint32_t before = 1; // the usual value; a guess does not wait for a load
        if (!word.compare_exchange_strong(before, 0, std::memory_order_release, std::memory_order_relaxed))
            [[unlikely]]
            leave_contended(word, before);
    }
    [[gnu::noinline]] static void leave_contended(Word& word, std::uint32_t before) noexcept {
        while (!word.compare_exchange_weak(before, (before & count_mask) == 1 ? before & closed : before - 1,
                                           std::memory_order_release, std::memory_order_relaxed)) {
        }
        if ((before & awaited) != 0) word.notify_all();
    }

    /// Where this thread's guard on `gate` is counted. Null if it holds none.
    static Word* counted_at(const void* gate) noexcept {
        for (const GateGuard* held = innermost; held != nullptr; held = held->outer_)
            if (held->gate_ == gate) return held->word_;
        return nullptr;
    }

    /// The end of the chain of this thread's guards.
    static inline thread_local const GateGuard* innermost = nullptr;

    const void* const gate_;
    Word* word_; ///< counts it, or the outermost one around it
    const bool is_nested_;
    const GateGuard* const outer_;
    bool is_open_ = false;
};

/// Thread-safe. A std::shared_mutex would keep close() waiting for as long as some thread is always inside.
template <std::size_t Stripes>
class StripedGate {
public:
    StripedGate() = default;
    ~StripedGate() = default;
    StripedGate(const StripedGate&) = delete;
    StripedGate& operator=(const StripedGate&) = delete;

    /// Calls `use()` inside a guard, unless the gate is closed; says whether it did.
    template <class Use>
    bool pass(Use&& use) {
        const GateGuard guard{*this};
        if (guard) use();
        return static_cast<bool>(guard);
    }
    /// The same with a leaf guard. The gate takes it for that of another thread, so `use` must not close or
    /// drain the gate.
    template <class Use>
    [[gnu::always_inline]] bool pass_as_leaf(Use&& use) {
        // The stacks of two threads are usually megabytes apart.
        const Leaf leaf{word_for(reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0)) >> 20U)};
        if (leaf.is_open) use();
        return leaf.is_open;
    }
    bool is_closed() const noexcept {
        return (stripes_[0].word.load(std::memory_order_acquire) & GateGuard::closed) != 0;
    }
    bool is_held_by_this_thread() const noexcept { return GateGuard::counted_at(this) != nullptr; }

    // Both may be repeated. They may be called inside a guard, but not by two such threads at once.
    /// Refuses further guards, and waits for those of other threads.
    void close() noexcept { mark_and_wait(GateGuard::closed | GateGuard::awaited); }
    /// Waits for the guards that other threads hold now, with all that are nested in those. Later ones see
    /// what this thread has written before.
    void drain() noexcept { mark_and_wait(GateGuard::awaited); }

private:
    friend class GateGuard;
    struct alignas(Stripes == 1 ? alignof(GateGuard::Word) : 64) Stripe {
        GateGuard::Word word{0};
    };
    struct Leaf {
        explicit Leaf(GateGuard::Word& stripe) noexcept : word(stripe), is_open(GateGuard::enter(stripe)) {}
        ~Leaf() { GateGuard::leave(word); }
        Leaf(const Leaf&) = delete;
        Leaf& operator=(const Leaf&) = delete;

        GateGuard::Word& word;
        const bool is_open;
    };

    GateGuard::Word& word_for(std::uint64_t thread) noexcept {
        return stripes_[(thread * 0x9e37'79b9'7f4a'7c15U >> 40U) % Stripes].word;
    }
    void mark_and_wait(std::uint32_t flags) noexcept {
        for (Stripe& stripe : stripes_) stripe.word.fetch_or(flags, std::memory_order_acq_rel);
        const GateGuard::Word* const own = GateGuard::counted_at(this);
        for (const Stripe& stripe : stripes_) {
            const std::uint32_t own_count = &stripe.word == own ? 1 : 0;
            for (std::uint32_t now = stripe.word;
                 (now & GateGuard::awaited) != 0 && (now & GateGuard::count_mask) != own_count;
                 now = stripe.word)
                stripe.word.wait(now);
        }
    }

    std::array<Stripe, Stripes> stripes_{};
};

/// For what one thread uses at a time. RuntimeGate has stripes for many.
using CallGate = StripedGate<1>;

} // namespace muster
