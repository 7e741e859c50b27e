// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A span that keeps its elements alive.
#include <muster/language.hpp> // first

#include <cstddef>
#include <memory>
#include <span>
#include <utility>

namespace muster {

/// A std::span plus a reference-counted handle to the storage of its elements. It makes
/// `for (auto& m : node.snapshot().members())` safe, although the snapshot is destroyed before the loop runs.
///
/// The elements are never copied. A pointer, iterator or plain std::span taken from a SharedSpan is valid for
/// as long as any owner of the storage lives.
template <class T, class Owner = std::shared_ptr<const void>>
class SharedSpan : public std::span<T> {
    using Span = std::span<T>;

public:
    SharedSpan(Span elements, Owner owner) noexcept : Span(elements), owner_(std::move(owner)) {}

    /// Views other elements and keeps the current owner.
    SharedSpan& operator=(Span elements) noexcept {
        Span::operator=(elements);
        return *this;
    }

    using Span::first;
    using Span::last;
    using Span::subspan;
    SharedSpan first(std::size_t count) const noexcept { return {Span::first(count), owner_}; }
    SharedSpan last(std::size_t count) const noexcept { return {Span::last(count), owner_}; }
    SharedSpan subspan(std::size_t offset, std::size_t count = std::dynamic_extent) const noexcept {
        return {Span::subspan(offset, count), owner_};
    }

private:
    Owner owner_;
};

} // namespace muster

// Borrowed like std::span, so that std::ranges::find(snapshot.members(), x) returns an iterator.
template <class T, class Owner>
inline constexpr bool std::ranges::enable_borrowed_range<muster::SharedSpan<T, Owner>> = true;
template <class T, class Owner>
inline constexpr bool std::ranges::enable_view<muster::SharedSpan<T, Owner>> = true;
