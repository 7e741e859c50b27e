// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ReadAwaitable takes nothing when it loses in `||` (internals/runtime.md, Reads that lose).
///
/// Asio's `||` discards the results of the operands that lose. So a ReadAwaitable enters that race only with
/// its wait, whose result is a *claim*. A claim takes the value when it is called, and only the winner's is
/// called.
///
/// Asio gives each operand of `||` and `&&` a cancellation slot of its own. An operand that has to know the
/// coroutine which awaits the whole chain, as async_leave() does, gets that coroutine's slot in an
/// *AwaiterCell*.
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <cstddef>
#include <memory>
#include <muster/node/completion.hpp>
#include <muster/sync_function.hpp>
#include <muster/unique_function.hpp>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

namespace boost::asio::experimental::awaitable_operators {
/// Lets argument-dependent lookup find Asio's `||`, so that only a program that uses it includes its header.
struct MusterLookup;
} // namespace boost::asio::experimental::awaitable_operators

namespace muster {

template <class T>
class ReadAwaitable;

namespace detail {

template <class T, class Lookup = boost::asio::experimental::awaitable_operators::MusterLookup>
struct OperandClaim {
    /// If the argument is true, the race has been cancelled. A read then takes nothing, and returns an error.
    UniqueFunction<T(bool is_cancelled)> take;
};

template <class T, class Lookup = boost::asio::experimental::awaitable_operators::MusterLookup>
struct PlainOperand : boost::asio::awaitable<T> {
    explicit PlainOperand(boost::asio::awaitable<T> whole) : boost::asio::awaitable<T>(std::move(whole)) {}
};

template <class T>
inline constexpr bool is_plain_awaitable = false;
template <class T>
inline constexpr bool is_plain_awaitable<boost::asio::awaitable<T>> = true;

using AwaiterCell = std::shared_ptr<boost::asio::cancellation_slot>;
using AwaiterCells = std::vector<AwaiterCell>;

template <class T>
using OperandValue = std::conditional_t<std::is_void_v<T>, std::monostate, T>;

/// As in Asio, a variant on the left gains an alternative.
template <class Left, class Right>
struct RaceOf {
    using Value = std::variant<Left, Right>;
    static Value of_left(Left left) { return Value{std::in_place_index<0>, std::move(left)}; }
};
template <class... Lefts, class Right>
struct RaceOf<std::variant<Lefts...>, Right> {
    using Value = std::variant<Lefts..., Right>;
    template <std::size_t place = 0>
    static Value of_left(std::variant<Lefts...> left) {
        if constexpr (place + 1 < sizeof...(Lefts))
            if (left.index() != place) return of_left<place + 1>(std::move(left));
        return Value{std::in_place_index<place>, std::get<place>(std::move(left))};
    }
};
template <class Left, class Right>
using RaceValue = typename RaceOf<Left, Right>::Value;

/// For initiate_read(): it waits for `source`, and takes nothing.
template <class Source>
struct SourceReadiness {
    void wait(std::shared_ptr<Completable<result<void>>> reader) const { source.wait(std::move(reader)); }
    static result<void> take() { return {}; }

    Source source;
};

/// Makes and combines ReadAwaitables.
class ReadRaces {
public:
    /// `executor` and `source` are as for initiate_read().
    template <class T, class Source>
    static ReadAwaitable<result<T>> of(const boost::asio::any_io_executor& executor, const Source& source) {
        return {initiate_read<T>(executor, boost::asio::use_awaitable, source),
                [executor, source] { return claim_when_ready<T>(executor, source); }};
    }

    /// `operation` is no read. A chain sets `cell` before it starts its operands.
    template <class T>
    static ReadAwaitable<T> with_awaiter(boost::asio::awaitable<T> operation, AwaiterCell cell) {
        return {std::move(operation), {}, {std::move(cell)}};
    }

    template <class Left, class Right>
    static auto race(Left left, Right right) {
        const AwaiterCells cells = cells_of(left, right);
        auto claimed = claim_first(claim_of(std::move(left)), claim_of(std::move(right)));
        return of_race(std::make_shared<decltype(claimed)>(std::move(claimed)), cells);
    }
    template <class Left, class Right>
    static auto both(Left left, Right right) {
        const AwaiterCells cells = cells_of(left, right);
        auto joined = PlainOperand<typename Left::value_type>{std::move(left)} &&
                      PlainOperand<typename Right::value_type>{std::move(right)};
        using Value = typename decltype(joined)::value_type;
        return ReadAwaitable<Value>{await_chain(std::move(joined), cells), {}, cells};
    }

private:
    static AwaiterCells cells_of(const auto& left, const auto& right) {
        AwaiterCells cells;
        if constexpr (requires { left.cells_; }) cells = left.cells_;
        if constexpr (requires { right.cells_; })
            cells.insert(cells.end(), right.cells_.begin(), right.cells_.end());
        return cells;
    }
    /// An outer chain starts before an inner one, and its slot stays.
    static void set_awaiter(const AwaiterCells& cells, boost::asio::cancellation_slot awaiter) noexcept {
        for (const AwaiterCell& cell : cells)
            if (!cell->is_connected()) *cell = awaiter;
    }
    template <class T>
    static boost::asio::awaitable<T> await_chain(boost::asio::awaitable<T> chain, AwaiterCells cells) {
        const auto cancellation = co_await boost::asio::this_coro::cancellation_state;
        set_awaiter(cells, cancellation.slot());
        co_return co_await std::move(chain);
    }

    template <class T>
    using Claimed = boost::asio::awaitable<OperandClaim<T>>;

    template <class T, class Source>
    static Claimed<result<T>> claim_when_ready(boost::asio::any_io_executor executor, Source source) {
        auto waiting = initiate_read<void>(std::move(executor), boost::asio::use_awaitable,
                                           SourceReadiness<Source>{source});
        const result<void> waited = co_await std::move(waiting);
        OperandClaim<result<T>> claim{[source = std::move(source), waited](bool is_cancelled) -> result<T> {
            if (!waited) return waited.error();
            if (is_cancelled) return Error{Errc::cancelled, {}, {}, {}};
            return source.take();
        }};
        co_return claim;
    }

    template <class T>
    static Claimed<T> claim_of(ReadAwaitable<T> read) {
        return read.claim_ ? read.claim_() : claim_of(boost::asio::awaitable<T>{std::move(read)});
    }
    /// Any other operation has had its effect when it ends.
    template <class T>
    static Claimed<OperandValue<T>> claim_of(boost::asio::awaitable<T> other) {
        OperandClaim<OperandValue<T>> claim;
        if constexpr (std::is_void_v<T>) {
            co_await std::move(other);
            claim.take = [](bool /*is_cancelled*/) { return std::monostate{}; };
        } else {
            T value = co_await std::move(other);
            claim.take = [kept = std::move(value)](bool /*is_cancelled*/) mutable { return std::move(kept); };
        }
        co_return claim;
    }

    template <class Left, class Right>
    static Claimed<RaceValue<Left, Right>> claim_first(Claimed<Left> left, Claimed<Right> right) {
        using Value = RaceValue<Left, Right>;
        // If this does not compile, include <boost/asio/experimental/awaitable_operators.hpp>.
        auto racing = std::move(left) || std::move(right);
        auto first = co_await std::move(racing);
        OperandClaim<Value> claim{[winner = std::move(first)](bool is_cancelled) mutable -> Value {
            if (winner.index() == 0)
                return RaceOf<Left, Right>::of_left(std::get<0>(winner).take(is_cancelled));
            return Value{std::in_place_index<std::variant_size_v<Value> - 1>,
                         std::get<1>(winner).take(is_cancelled)};
        }};
        co_return claim;
    }

    /// Either the result is awaited, or a further `||` takes over `race`.
    template <class T>
    static ReadAwaitable<T> of_race(const std::shared_ptr<Claimed<T>>& race, const AwaiterCells& cells) {
        return {take_claimed(race, cells), [race] { return std::move(*race); }, cells};
    }
    template <class T>
    static boost::asio::awaitable<T> take_claimed(std::shared_ptr<Claimed<T>> race, AwaiterCells cells) {
        const auto cancellation = co_await boost::asio::this_coro::cancellation_state;
        set_awaiter(cells, cancellation.slot());
        // A coroutine that has turned throw_if_cancelled off may read on after a cancellation.
        const auto before = cancellation.cancelled();
        OperandClaim<T> claim = co_await std::move(*race);
        co_return claim.take(cancellation.cancelled() != before);
    }
};

template <class T>
inline constexpr bool is_asio_awaitable<ReadAwaitable<T>> = true;

} // namespace detail

/// The awaitable of a read from a subscription, and of async_leave() and async_shutdown(). In a chain of
/// `||`, of any length and on any executor, a read takes a value only if the chain returns that. A chain of
/// `||` or `&&` has the result type that Asio gives it, and needs
/// <boost/asio/experimental/awaitable_operators.hpp>.
///
/// Converted to its base class, or awaited by a coroutine that is the operand, it is an operation like any
/// other, whose result Asio may discard. co_spawn() takes it, but a function that is passed to co_spawn() has
/// to return the base class.
template <class T>
class [[nodiscard]] ReadAwaitable : public boost::asio::awaitable<T> {
public:
    template <class Other>
    friend auto operator||(ReadAwaitable left, boost::asio::awaitable<Other> right) {
        return detail::ReadRaces::race(std::move(left), std::move(right));
    }
    template <class Other>
    friend auto operator||(boost::asio::awaitable<Other> left, ReadAwaitable right) {
        return detail::ReadRaces::race(std::move(left), std::move(right));
    }
    template <class Other>
    friend auto operator||(ReadAwaitable left, ReadAwaitable<Other> right) {
        return detail::ReadRaces::race(std::move(left), std::move(right));
    }
    template <class Other>
    friend auto operator&&(ReadAwaitable left, boost::asio::awaitable<Other> right) {
        return detail::ReadRaces::both(std::move(left), std::move(right));
    }
    template <class Other>
    friend auto operator&&(boost::asio::awaitable<Other> left, ReadAwaitable right) {
        return detail::ReadRaces::both(std::move(left), std::move(right));
    }
    template <class Other>
    friend auto operator&&(ReadAwaitable left, ReadAwaitable<Other> right) {
        return detail::ReadRaces::both(std::move(left), std::move(right));
    }

private:
    friend class detail::ReadRaces;
    using StartClaim = UniqueFunction<boost::asio::awaitable<detail::OperandClaim<T>>()>;

    ReadAwaitable(boost::asio::awaitable<T> whole, StartClaim claim, detail::AwaiterCells cells = {}) noexcept
        : boost::asio::awaitable<T>(std::move(whole)), claim_(std::move(claim)), cells_(std::move(cells)) {}

    StartClaim claim_; ///< runs in place of the base class; may be empty
    detail::AwaiterCells cells_;
};

} // namespace muster
