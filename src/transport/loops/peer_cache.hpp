// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tells the I/O loops what the node knows about their peers, since they cannot ask it.
#include <functional>
#include <map>
#include <muster/transport/transport.hpp>
#include <vector>

namespace muster::transport {

/// The answers of a TransportHandler about one address. The default value is that of a non-member.
struct PeerState {
    struct Incarnation {
        Uid uid;
        bool is_member = false;
        bool keeps_link = false;
        bool operator==(const Incarnation&) const = default;
    };
    /// The default value, with that uid, if it is not listed.
    Incarnation of(Uid uid) const noexcept;
    bool is_default() const noexcept { return !is_acquainted && incarnations.empty(); }
    bool operator==(const PeerState&) const = default;

    bool is_acquainted = false;
    std::vector<Incarnation> incarnations; ///< those for which an answer is true
};

/// Asks the handler about an address whenever the node has to do with it, and about all of them in turn. The
/// listener has had every change. The node's loop.
class PeerCache {
public:
    /// Addresses of non-members are not recorded beyond this size. They need no entry to be served.
    static constexpr std::size_t entries_max = 16'384;
    /// A non-member's entry is dropped when the node has had nothing to do with it for so long.
    static constexpr Duration unused_max = std::chrono::minutes{1};
    static constexpr std::size_t entries_per_review = 128;

    struct Listener {
        std::function<void(const Address&, const PeerState&)> changed;
        std::function<void(const Address&)> dropped;
    };
    explicit PeerCache(Listener listener) noexcept : listener_(std::move(listener)) {}

    void look_at(const Destination& peer, const TransportHandler& handler, Instant now);
    /// Looks at the next entries_per_review addresses.
    void review(const TransportHandler& handler, Instant now);

private:
    /// Incarnations that are no members may become some. Anybody can name new ones in a Hello.
    static constexpr std::size_t candidates_max = 2;

    struct Entry {
        PeerState state;
        std::vector<UniqueAddress> incarnations; ///< in the order in which they were first seen
        Instant used_at{};
    };
    void update(const Address& address, Entry& entry, const TransportHandler& handler) const;

    const Listener listener_;
    std::map<Address, Entry> entries_;
    std::optional<Address> reviewed_; ///< the last address that review() looked at
};

} // namespace muster::transport
