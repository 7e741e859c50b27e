// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ShapeDirectory holds what a node and its peers have declared about their messages (wire.md, Declarations).
///
/// The node appends its own declarations to a log of bytes, which a transport copies to each peer ahead of
/// the tells. So when a message is handled, the reader has its writer's declaration, if there is one.
///
/// Equal declarations of all logs share one entry, which keeps the verdicts of the readers. A use is in
/// `fitting_` only while every entry of its key fits it, and the node sends no other type under that key. So
/// a new entry or sent type empties that table.
#include "declaration.hpp"
#include "manifest_owners.hpp"
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <muster/time.hpp>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace muster::wire {

/// Thread-safe.
class ShapeDirectory final : public detail::ShapeCheck {
public:
    /// A log has this much room for the node's own types, and as much again for those that it relays. So no
    /// peer can keep a node from declaring its own.
    static constexpr std::size_t share_records_max = 4096;
    /// A struct of 100 fields takes about 2 KiB.
    static constexpr std::size_t share_bytes_max = share_records_max * 2048;
    /// A node of 0.15.0 ends the session of a peer whose log has a larger share.
    static constexpr std::size_t share_bytes_max_of_0_15 = std::size_t{256} << 10;
    /// Per key. Each is a zero in the sender path of a forwarded tell.
    static constexpr std::uint8_t relays_max = 64;
    /// Types that one node writes under one key.
    static constexpr std::size_t types_per_key_max = 64;
    /// The memory for all logs. Peers that are neither members nor seeds are refused at half of it.
    static constexpr std::size_t bytes_max = std::size_t{64} << 20;
    /// A log is forgotten when two sweeps in a row have found it unused.
    static constexpr std::chrono::minutes sweep_interval{1};

    /// Learns of each message that does not fit, outside the lock. `is_first`: for this peer and key.
    using Observer = std::function<void(const UniqueAddress& peer, const Error& why, bool is_first)>;
    /// Keeps a peer's log from being forgotten.
    using Hold = std::shared_ptr<const void>;

    explicit ShapeDirectory(Address self, Observer observer = {})
        : self_(std::move(self)), observer_(std::move(observer)) {}

    const detail::MessageType& alias(const detail::MessageType& type, std::string_view key) override;
    result<void> declare(const detail::MessageUse& use) override;
    result<void> declare_only_type(const detail::MessageUse& use) override;
    result<void> check(const detail::MessageUse& use, detail::MessageSource source) override;
    /// Declares what `source` has declared for `key`, for a message that this node passes on. Returns the
    /// MessageSource::relay for the next reader. Error: limit_reached.
    result<std::uint8_t> relay(std::string_view key, detail::MessageSource source);

    /// Of this node's log, which only grows.
    std::size_t log_bytes() const noexcept { return log_bytes_.load(std::memory_order_acquire); }
    /// Of the beginning of that log, which a node of 0.15.0 accepts. It checks no later type.
    std::size_t log_bytes_for_0_15() const noexcept {
        return log_bytes_for_0_15_.load(std::memory_order_acquire);
    }
    /// At most `count` bytes. `offset` is at most log_bytes().
    std::string log_from(std::size_t offset, std::size_t count = std::string::npos) const;

    /// Takes a part of the log of `peer`, and skips the bytes that it has. Errors: malformed, and
    /// limit_reached if the memory is used up. The record that was refused can then be sent again.
    result<Hold> receive(const UniqueAddress& peer, std::uint64_t offset, std::string_view bytes,
                         bool is_acquainted);
    /// How much of that log it has.
    std::size_t received_bytes(const UniqueAddress& peer) const;
    /// Call it every few seconds. A log is unused if nobody has a Hold on it, and `is_needed` is false for
    /// its node. That function is called under the lock.
    void sweep(Instant now, const std::function<bool(const UniqueAddress&)>& is_needed);
    /// What counts against bytes_max.
    std::size_t bytes() const;

private:
    /// A MessageUse without its key and naming.
    using UseId = std::uint64_t;
    struct Entry {
        std::size_t records = 0;
        std::map<UseId, result<void>> verdicts;
    };
    using Entries = std::map<Declaration, Entry>;
    struct Record {
        Entries::iterator entry;
        std::uint8_t relay = 0;
        bool is_reported = false;
    };
    struct Share {
        std::size_t bytes = 0;
        std::size_t records = 0;
    };
    struct Log {
        std::span<Record> find(std::string_view key, std::uint8_t relay) noexcept;
        Share& share_of(std::uint8_t relay) noexcept { return relay == 0 ? written : relayed; }
        std::size_t received_bytes() const noexcept { return written.bytes + relayed.bytes + partial.size(); }

        std::vector<Record> records; ///< sorted by key and relay
        Share written;
        Share relayed;
        // Only of a peer.
        std::string partial; ///< the beginning of the next record
        std::weak_ptr<const void> hold;
        bool was_unused = false; ///< at the last sweep
    };

    // All of these need the lock.
    std::span<Record> records_of(std::string_view key, detail::MessageSource source) noexcept;
    static bool has_room(Log& log, std::string_view key, std::uint8_t relay, Share more) noexcept;
    void add(Log& log, DeclarationRecord record, std::size_t record_bytes);
    result<void> append_own(std::span<const Declaration> group, std::uint8_t relay);
    result<void> take_records(Log& log);
    void forget(const Log& log);
    static const result<void>& verdict(Entries::iterator entry, const detail::MessageUse& use);
    bool do_all_fit(const detail::MessageUse& use);
    static Record* find_misfit(std::span<Record> records, const detail::MessageUse& use);
    Record* find_other_own_type(std::span<Record> records, const detail::MessageUse& use) const;
    Error describe(const Record& misfit, const detail::MessageUse& use, detail::MessageSource source) const;

    const Address self_;
    const Observer observer_;
    std::atomic<std::size_t> log_bytes_{0};
    std::atomic<std::size_t> log_bytes_for_0_15_{0};

    mutable std::mutex mutex_;
    std::string log_;
    Log own_;
    std::map<UniqueAddress, Log> peers_;
    Entries entries_;
    std::map<std::pair<const detail::MessageType*, std::string>, detail::MessageType> aliases_;
    std::set<std::pair<UseId, std::string>> own_uses_; ///< that are declared, with their keys
    std::set<std::pair<UseId, std::string>> doubted_;  ///< the uses that some entry of their key does not fit
    std::size_t bytes_ = 0;
    Instant sweep_due_ = Instant::min();
    ManifestOwners sent_types_; ///< a scope is a naming
};

} // namespace muster::wire
