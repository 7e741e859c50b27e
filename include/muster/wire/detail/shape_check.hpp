// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Internal: how a typed message is checked against its writer's shape (internals/wire.md, Declarations).
///
/// A node declares each type before it first sends it, and a reader looks up what the sender has declared.
/// Both remember a success in a table, so that the usual message costs each of them one comparison.
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/address.hpp>
#include <muster/error.hpp>
#include <string>
#include <string_view>

namespace muster::wire::detail {

/// Stands for one assignment of manifests and formats to types, such as the content of a Codec. Two namings
/// are further apart than the numbers of any two types.
enum class Naming : std::uint64_t {
    /// Each type has its own `manifest`, and goes through its Serializer. The low bits spread the namings
    /// over the tables.
    Own = (std::uint64_t{1} << 32U) + 97,
};
/// One that this process has not used yet.
Naming new_naming() noexcept;

/// A type that is sent or received.
struct MessageType {
    std::string (*name)() = nullptr;
    std::string (*shape)() = nullptr;
    mutable std::atomic<std::uint64_t> number{0}; ///< unique in the process from its first use on; 0 before
};

enum class MessageFormat : std::uint8_t { Serializer, Bincode };

/// How this node uses a type. The type and the naming together determine all other fields.
struct MessageUse {
    const MessageType* type = nullptr;
    Naming naming = Naming::Own;
    std::string_view key{};  ///< what both nodes know it by, usually the manifest
    std::string_view root{}; ///< begins the name of a field in an error
    MessageFormat format = MessageFormat::Serializer;
    bool is_read_by_peer = false; ///< it is a reply that this node has yet to write
};

/// Whose declarations describe a message.
struct MessageSource {
    /// The message was forwarded, and the forwarder did not know its shape.
    static constexpr std::uint8_t unknown_relay = 255;

    const UniqueAddress* node = nullptr; ///< never null
    std::uint8_t relay = 0;              ///< 0 if that node has written it, or else which one it has relayed
};

/// One per node. Any thread.
class ShapeCheck : public std::enable_shared_from_this<ShapeCheck> {
public:
    virtual ~ShapeCheck() = default;

    /// If true, declare() has nothing to do.
    bool is_declared(const MessageType& type, Naming naming) const noexcept {
        return declared_.has(type, naming);
    }
    /// If true, check() would succeed for every source.
    bool fits_all(const MessageType& type, Naming naming) const noexcept {
        return fitting_.has(type, naming);
    }

    /// For a type that has several keys under one naming, such as the reply to several messages. The result
    /// stands for `type` under `key` alone, and lives as long as this object.
    virtual const MessageType& alias(const MessageType& type, std::string_view key) = 0;
    /// Peers learn of `use` before any tell that is queued after this call. Error: limit_reached.
    virtual result<void> declare(const MessageUse& use) = 0;
    /// Succeeds also if `source` has declared nothing for the key. Error: mismatch, whose advice names the
    /// type, the field and both nodes. It has been counted and logged.
    virtual result<void> check(const MessageUse& use, MessageSource source) = 0;
    /// As declare(), for a tell, an ask or a reply. Further error: invalid_argument if this node has sent
    /// another type under that manifest and naming.
    virtual result<void> declare_only_type(const MessageUse& use) = 0;

protected:
    /// A set of uses that may forget any of them.
    class Table {
    public:
        bool has(const MessageType& type, Naming naming) const noexcept {
            const std::uint64_t token = token_of(type, naming);
            return slots_[token % size].load(std::memory_order_acquire) == token;
        }
        /// The type has its number.
        void add(const MessageUse& use) noexcept {
            const std::uint64_t token = token_of(*use.type, use.naming);
            slots_[token % size].store(token, std::memory_order_release);
        }
        void clear() noexcept {
            for (auto& slot : slots_) slot.store(0, std::memory_order_release);
        }

    private:
        static constexpr std::size_t size = 512;
        static std::uint64_t token_of(const MessageType& type, Naming naming) noexcept {
            return static_cast<std::uint64_t>(naming) + type.number.load(std::memory_order_relaxed);
        }

        std::array<std::atomic<std::uint64_t>, size> slots_{};
    };

    Table declared_;
    Table fitting_;
};

} // namespace muster::wire::detail
