// SPDX-License-Identifier: Apache-2.0
#pragma once
/// AskDiagnosis remembers what has gone wrong with the connections to other nodes, and adds that to the
/// errors of the asks to them. It changes no error code, and ends no ask.
///
/// It reports two findings. The last handshake with an address has failed. Or it has succeeded, but that node
/// has never replied, while this node is in no cluster with others. A node replies only after it has
/// dialled the asker's address, so an asker behind NAT gets no reply, and nothing else tells it why.
#include <atomic>
#include <cstdint>
#include <map>
#include <muster/address.hpp>
#include <muster/cluster/protocol/messages.hpp>
#include <muster/error.hpp>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

namespace muster {

/// Thread-safe.
class AskDiagnosis {
public:
    /// A further address replaces the one with the oldest finding.
    static constexpr std::size_t addresses_max = 256;
    /// The cause of a failed handshake is cut to this size, because a peer may have written it.
    static constexpr std::size_t cause_bytes_max = 400;

    explicit AskDiagnosis(Address self) : self_(std::move(self)) {}

    /// Whether the membership has other nodes. They have dialled this node, so its address works.
    void set_has_other_members(bool has_others);
    /// `cause` is a sentence.
    void on_handshake_failed(const Address& peer, std::string_view cause);
    void on_link(const Address& peer, LinkEvent event);
    /// `peer` has replied to an ask, or has dialled this node. Takes no lock on a member of a cluster.
    void on_reached_by(const Address& peer) {
        if (has_silent_peers_.load(std::memory_order_relaxed)) [[unlikely]]
            note_reached(peer);
    }
    /// The finding is out of date.
    void forget(const Address& peer);

    /// Extends the advice of `why`, with which an ask to `peer` fails without a reply.
    void explain(const Address& peer, Error& why) const;

private:
    enum class Kind : std::uint8_t {
        HandshakeFailed,
        /// The peer has denied this node's address. It does so only after a handshake, so the next handshake
        /// proves nothing, and the finding stays until a reply arrives.
        AddressDenied,
        Silent,  ///< the handshake has succeeded
        Reached, ///< the peer was silent and has then replied, so a new connection raises no doubt
    };
    struct Finding {
        Kind kind = Kind::Silent;
        std::string handshake_failure;
        std::uint64_t order = 0;
    };
    static bool awaits_reply(Kind kind) noexcept {
        return kind == Kind::Silent || kind == Kind::AddressDenied;
    }
    void note_reached(const Address& peer);
    // Under mutex_:
    std::optional<Kind> kind_of(const Address& peer) const;
    void put(const Address& peer, Kind kind, std::string handshake_failure = {});
    void erase(const Address& peer);

    const Address self_;
    std::atomic<bool> has_silent_peers_{false}; ///< silent_peers_ != 0
    mutable std::mutex mutex_;
    std::map<Address, Finding> findings_;
    std::size_t silent_peers_ = 0; ///< findings for which awaits_reply()
    std::uint64_t next_order_ = 0;
    bool has_other_members_ = false;
};

} // namespace muster
