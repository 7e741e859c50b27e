// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ActorAddress: a node and a path on it, the target of tells and the place for answers.
#include <muster/language.hpp> // first

#include <atomic>
#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <boost/smart_ptr/intrusive_ref_counter.hpp>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <muster/address.hpp>
#include <muster/error.hpp>
#include <string>
#include <string_view>

namespace muster {
namespace detail {
struct ActorAccess;
} // namespace detail

/// `protocol://system@host:port/path`. A handle to a shared immutable value: 8 bytes, copies are a reference
/// count. A tell is made of path() and text() without allocation. Safe to share between threads.
/// Keep it for repeated tells: it caches what the first one looked up.
class ActorAddress {
public:
    static constexpr std::size_t path_bytes_max = 1024;

    /// Nobody: an empty text.
    ActorAddress() noexcept;
    /// Errors: those of check_path().
    static result<ActorAddress> of(const Address& node, std::string_view path);
    /// Reads the text form. Errors: Errc::invalid_argument naming the text and the right form.
    static result<ActorAddress> parse(std::string_view text);
    /// A path begins with '/' and is UTF-8 of 2 to path_bytes_max bytes without control characters. Errors:
    /// Errc::invalid_argument, Errc::too_large.
    static result<void> check_path(std::string_view path);

    const Address& node() const noexcept { return rep_->node->address; }
    /// "/user/x": the target path of a tell to `node()`.
    std::string_view path() const noexcept {
        return {rep_->text() + rep_->path_at, rep_->size - rep_->path_at};
    }
    /// The whole text: the sender path of this actor's tells.
    std::string_view text() const noexcept { return {rep_->text(), rep_->size}; }
    std::string to_string() const { return std::string{text()}; }
    bool is_nobody() const noexcept { return rep_->size == 0; }

    friend bool operator==(const ActorAddress& a, const ActorAddress& b) noexcept {
        return a.rep_ == b.rep_ || a.text() == b.text();
    }
    /// By text.
    friend std::strong_ordering operator<=>(const ActorAddress& a, const ActorAddress& b) noexcept {
        return a.text().compare(b.text()) <=> 0;
    }

private:
    friend struct detail::ActorAccess;

    /// Shared by the actors of one node.
    struct Node : boost::intrusive_ref_counter<Node, boost::thread_safe_counter> {
        Node(Address a, std::string t, std::size_t h) : address(std::move(a)), text(std::move(t)), hash(h) {}
        Address address;
        std::string text;
        std::size_t hash;
    };
    /// One allocation, in which the text follows this header.
    struct Rep {
        const char* text() const noexcept { return reinterpret_cast<const char*>(this + 1); }
        friend void intrusive_ptr_add_ref(const Rep* rep) noexcept {
            rep->references.fetch_add(1, std::memory_order_relaxed);
        }
        friend void intrusive_ptr_release(const Rep* rep) noexcept { rep->release(); }
        void release() const noexcept;

        boost::intrusive_ptr<const Node> node;
        std::uint32_t size = 0;
        std::uint32_t path_at = 0;
        mutable std::atomic<std::uint32_t> references{0};
        mutable std::atomic<std::uint32_t> path_number{0}; ///< the interned id that the path had last
    };
    static boost::intrusive_ptr<const Node> shared_node(const Address& address);
    static ActorAddress make(boost::intrusive_ptr<const Node> node, std::string_view path);
    explicit ActorAddress(boost::intrusive_ptr<const Rep> rep) noexcept : rep_(std::move(rep)) {}
    boost::intrusive_ptr<const Rep> rep_;
};

} // namespace muster

/// For containers that are only looked up, never iterated into a result.
template <>
struct std::hash<muster::ActorAddress> {
    std::size_t operator()(const muster::ActorAddress& a) const noexcept {
        return std::hash<std::string_view>{}(a.text());
    }
};
