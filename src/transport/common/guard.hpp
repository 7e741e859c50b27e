// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The encryption of one transport: puts it around connections and proves incarnations over it.
#include "claim_bounds.hpp"
#include "reporter.hpp"
#include "tls/connection.hpp"
#include "tls/incarnation_key.hpp"
#include "transport/link/peer_proof.hpp"
#include "wire/extensions.hpp"
#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/time.hpp>
#include <muster/tls/credentials.hpp>
#include <muster/transport/tcp.hpp>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace muster::transport {

/// Runtime's thread. Exists unless tls is off.
class Guard {
public:
    /// Null when tls is off. Errors: mismatch (the certificate is not valid now), not_supported.
    static result<std::unique_ptr<Guard>> make(net::Runtime& runtime, const TcpTransportOptions& options);
    /// For an I/O loop of the same transport. It has this one's key and known places, and follows the
    /// credentials by itself. Any thread, before the transport starts.
    std::unique_ptr<Guard> for_io_loop(net::Runtime& io_loop) const;
    ~Guard();
    Guard(const Guard&) = delete;
    Guard& operator=(const Guard&) = delete;

    /// Logs if the certificate does not cover `own`, and refuses renewals that would stop covering it.
    void check_own_name(const Address& own);
    /// Later renewals of the credentials no longer touch the Runtime.
    void stop() { keyring_->stop(); }

    // --- this node's incarnation
    Uid uid() const noexcept { return key_->uid(); }
    const std::shared_ptr<const tls::IncarnationKey>& key() const noexcept { return key_; }
    /// That of a key which is made now, and used when renew() names it.
    Uid next_incarnation();
    /// In place of next_incarnation(), on an I/O loop.
    void set_next_key(std::shared_ptr<const tls::IncarnationKey> key) noexcept { next_key_ = std::move(key); }
    void renew(Uid uid);

    // --- connections
    /// `connection` as peers have to be spoken with: encrypted, or as it is.
    std::unique_ptr<net::Connection> around(std::unique_ptr<net::Connection> connection,
                                            net::ConnectionRole role);
    /// Goes on with a connection that was accepted on another loop. Errors: mismatch if its peer is no longer
    /// trusted.
    result<std::unique_ptr<net::Connection>> resume(std::unique_ptr<net::Connection> connection,
                                                    tls::Connection::Progress progress);
    /// For a dialled connection, before secure(): asks whoever answers to say `challenge` on the connection
    /// `held`, which it has opened to this node, in place of a second handshake (wire.md, Both ways). False
    /// when the connection is not encrypted.
    static bool knock(net::Connection& connection, const wire::Token& held, const wire::Token& challenge);
    /// `answer` is asked when somebody knocks here: whether there is such a connection, on which that will be
    /// said.
    using KnockAnswer = std::function<net::Task<bool>(wire::Token held, wire::Token challenge)>;
    void hear_knocks(KnockAnswer answer) { answer_ = std::move(answer); }
    /// Whether the peer of `connection` knows this node by credentials that have been replaced.
    bool is_outdated(const net::Connection& connection) const;
    /// Null when the connection is not encrypted, and never will be.
    std::unique_ptr<PeerProof> proof_of(net::Connection& connection, const Reporter& reporter);
    /// For a dialled connection, before anything is said on it: shakes hands, and looks whether the peer may
    /// speak for the dialled address. The caller has to set a deadline (AbortAt). Errors: those of the
    /// connection; mismatch when either side refuses the other.
    static net::Task<result<void>> secure(std::shared_ptr<net::Connection> connection, Address dialled,
                                          const Guard& guard, const Reporter& reporter);

private:
    class Proof;
    using Place = std::array<std::uint8_t, 17>; // family and address, without the port

    /// From where members and seeds have connected. The loops of a transport share it.
    struct KnownPlaces {
        std::mutex mutex;
        std::set<Place> places;
    };
    Guard(net::Runtime& runtime, TlsOptions options, std::string cluster_name, const Guard* of_node);
    tls::ConnectionSettings common_settings() const;
    bool is_known(const net::Endpoint& endpoint) const;
    static result<tls::IncarnationKey> new_key(net::Runtime& runtime);
    static Place place_of(const net::Endpoint& endpoint) noexcept;
    void remember(const net::Endpoint& endpoint);
    tls::Keyring::Observer keyring_observer();
    void watch_expiry();
    net::Task<bool> is_answered(const tls::Knock& said) const;
    /// Why this certificate does not let its owner speak for `address`.
    std::optional<Error> objection(const tls::Session& session, const Address& address) const;

    net::Runtime& runtime_;
    const TlsOptions options_;
    const std::string cluster_name_;
    const ClaimBounds bounds_;
    const bool is_on_io_loop_;
    std::shared_ptr<const tls::IncarnationKey> key_;
    std::shared_ptr<const tls::IncarnationKey> next_key_;
    const std::shared_ptr<ChunkPool> receive_buffers_;
    const std::shared_ptr<net::TurnQueue> turns_;
    KnockAnswer answer_;
    const std::shared_ptr<KnownPlaces> known_;
    net::TimerId expiry_timer_ = net::TimerId::None;
    std::int64_t days_said_;             ///< how many were left at the last warning
    std::optional<WallTime> expires_at_; ///< of the certificate that days_said_ is about
    const std::shared_ptr<tls::Keyring> keyring_;
    std::optional<tls::Follower> name_check_;
};

} // namespace muster::transport
