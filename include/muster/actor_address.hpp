// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ActorAddress: a node and a path on it, the target of tells and the place for answers.
#include <muster/language.hpp> // first

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <muster/address.hpp>
#include <muster/error.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace muster {
namespace detail {
struct ActorAccess;
} // namespace detail

/// `protocol://system@host:port/path`. A handle to a shared immutable value: 16 bytes, copies are a reference
/// count. Safe to share between threads.
///
/// Keep it for repeated tells, and pass path() and text() as they are: the transport recognises these views
/// without reading them, also as Tell::sender_path. They are valid while any copy of the address lives.
class ActorAddress {
public:
    static constexpr std::size_t path_bytes_max = 1024;

    /// Nobody: an empty text.
    ActorAddress() noexcept = default;
    ActorAddress(const ActorAddress& other) noexcept
        : text_(other.text_), size_(other.size_), path_at_(other.path_at_) {
        if (size_ != 0) retain(text_);
    }
    /// Leaves `other` as nobody.
    ActorAddress(ActorAddress&& other) noexcept { swap(other); }
    ActorAddress& operator=(const ActorAddress& other) noexcept {
        ActorAddress{other}.swap(*this);
        return *this;
    }
    ActorAddress& operator=(ActorAddress&& other) noexcept {
        ActorAddress{std::move(other)}.swap(*this);
        return *this;
    }
    ~ActorAddress() {
        if (size_ != 0) release(text_);
    }

    /// Errors: those of check_path().
    static result<ActorAddress> of(const Address& node, std::string_view path);
    /// The actor at `path` of exactly this incarnation. After a restart of the node, tells to it are dead
    /// letters there, asks fail with Errc::reset, and a watch ends as NodeRemoved. The uid is part of path()
    /// and text(), so the address can travel as text or as a sender. Handlers and
    /// sinks see `path`.
    ///
    /// Errors: those of check_path(), for which the uid counts with up to 34 bytes; invalid_argument for a
    /// path below "/temp/ask/".
    static result<ActorAddress> of_incarnation(const UniqueAddress& incarnation, std::string_view path);
    /// Reads the text form. Errors: Errc::invalid_argument naming the text and the right form.
    static result<ActorAddress> parse(std::string_view text);
    /// A path begins with '/' and is UTF-8 of 2 to path_bytes_max bytes without control characters. Errors:
    /// Errc::invalid_argument, Errc::too_large.
    static result<void> check_path(std::string_view path);

    const Address& node() const noexcept;
    /// "/user/x": the target path of a tell to `node()`.
    std::string_view path() const noexcept { return {text_ + path_at_, size_ - path_at_}; }
    /// The incarnation that the address names, if it names one.
    std::optional<Uid> uid() const noexcept;
    /// path() without that incarnation: the path that the actor's handler or sink sees.
    std::string_view plain_path() const noexcept;
    /// The whole text: the sender path of this actor's tells.
    std::string_view text() const noexcept { return {text_, size_}; }
    std::string to_string() const { return std::string{text()}; }
    bool is_nobody() const noexcept { return size_ == 0; }

    friend bool operator==(const ActorAddress& a, const ActorAddress& b) noexcept {
        return a.text_ == b.text_ || a.text() == b.text();
    }
    /// By text.
    friend std::strong_ordering operator<=>(const ActorAddress& a, const ActorAddress& b) noexcept {
        return a.text().compare(b.text()) <=> 0;
    }

private:
    friend struct detail::ActorAccess;

    /// Takes over a reference.
    ActorAddress(std::string_view text, std::size_t path_at) noexcept
        : text_(text.data()), size_(static_cast<std::uint32_t>(text.size())),
          path_at_(static_cast<std::uint32_t>(path_at)) {}
    static void retain(const char* text) noexcept;
    static void release(const char* text) noexcept;
    void swap(ActorAddress& other) noexcept {
        std::swap(text_, other.text_);
        std::swap(size_, other.size_);
        std::swap(path_at_, other.path_at_);
    }

    // The lengths are here so that text() and path() cause no cache miss.
    const char* text_ = "";
    std::uint32_t size_ = 0;
    std::uint32_t path_at_ = 0;
};

} // namespace muster

/// For containers that are only looked up, never iterated into a result.
template <>
struct std::hash<muster::ActorAddress> {
    std::size_t operator()(const muster::ActorAddress& a) const noexcept {
        return std::hash<std::string_view>{}(a.text());
    }
};
