// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One TLS connection as a value: bytes go in and come out, and nothing waits.
#include "credential_choice.hpp"
#include "openssl.hpp"
#include "wire_buffers.hpp"
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/buffer.hpp>
#include <muster/error.hpp>
#include <muster/time.hpp>
#include <muster/tls/credentials.hpp>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace muster::tls {

enum class Side : std::uint8_t { Client, Server };

/// What a client may say in the open before anything is agreed upon, for a server that needs no more of it.
using Knock = std::array<std::byte, 32>;

/// Keys are renewed after so many records in one direction. AES-GCM may encrypt 2^24.5 with one key (RFC
/// 8446, 5.5), which a stream at full speed reaches in minutes.
inline constexpr std::uint64_t records_per_key_default = 1U << 21U;

/// How to drive it: shake_hands() until it is Done, then read() and write(). NeedsInput asks for feed().
/// Whatever is called, take_output() has what is to be sent afterwards, except behind Failed: a peer is not
/// told why it is refused. An operator's client of HTTPS is.
class Session {
public:
    enum class Step : std::uint8_t {
        Done,
        NeedsInput,
        NeedsTurn, ///< there is more to read, but it took enough time for one turn: begin_turn()
        Knocked,   ///< knocked() has what the client said: shake_hands() goes on, unless that is enough
        Failed,    ///< error() says why; nothing more comes of this session
    };
    /// A place in the parts that are being sent.
    struct Cursor {
        std::size_t part = 0;
        std::size_t offset = 0;
    };
    /// Before the handshake is complete a peer may send so much.
    static constexpr std::size_t handshake_bytes_max = 64 * 1024;
    /// A peer that renews its keys more often in a row does nothing else.
    static constexpr int key_updates_in_row_max = 32;
    /// Records of one turn: small ones cost some 0.4 us each.
    static constexpr std::uint64_t records_per_turn_max = 512;

    /// `now`: for the validity of certificates. `also_takes`: credentials of the other kind, which a server
    /// takes as well; null: none. Errors: no_memory.
    static result<std::unique_ptr<Session>> make(std::shared_ptr<const Credentials> credentials, Side side,
                                                 WallTime now, std::shared_ptr<ChunkPool> chunks,
                                                 std::uint64_t records_per_key = records_per_key_default,
                                                 std::shared_ptr<const Credentials> also_takes = nullptr);
    Session(const Session&) = delete;
    Session& operator=(const Session&) = delete;

    // --- bytes of the connection
    /// Only after NeedsInput, or at the start.
    void feed(Slice bytes);
    void take_output(std::vector<Slice>& out) { buffers_.take_output(out); }

    // --- what is done with them
    /// Of a client, before it shakes hands.
    void knock(const Knock& knock) noexcept { knock_ = knock; }
    const Knock& knocked() const noexcept { return *knock_; }
    /// Before the first feed() or shake_hands(): agrees with the peer on credentials that both have.
    /// `previous` has the newest first, and may be empty.
    void negotiate(const CredentialList& previous);
    Step shake_hands();
    /// read() would say NeedsInput.
    bool is_dry() const noexcept;
    /// Decrypts into `into`; `got` is above 0 when it is Done.
    Step read(std::span<std::byte> into, std::size_t& got);
    /// Encrypts from `at` on, which moves, until the end or about `bytes_max`: into full records, wherever
    /// the parts begin and end. False: it failed.
    bool write(std::span<const Slice> parts, Cursor& at, std::size_t bytes_max);
    /// Says that nothing more is written (close_notify).
    void finish() noexcept;
    void begin_turn() noexcept { turn_began_at_ = read_total_; }
    const Error& error() const noexcept { return *error_; }

    // --- what is known of the peer when the handshake is done
    /// The same at both ends, and on no other connection (RFC 8446, 7.5).
    const std::array<std::byte, 32>& binding() const noexcept { return binding_; }
    bool has_certificate() const noexcept;
    /// Whether the certificate has this DNS name or IP address among its alternative names. Wildcards
    /// count with TrustOptions::wildcards only, and the common name never does.
    bool covers(const std::string& host) const;
    /// These names, for a message.
    std::string names() const;
    /// The URIs among them, sorted.
    std::vector<std::string> uris() const;
    /// That the peer seems to have the other kind of credentials, in a handshake that came to nothing:
    /// OpenSSL only sees that something is missing.
    std::optional<std::string> other_kind() const;
    /// Why the certificate would be refused if only its time counted. Nothing: it is valid now.
    const std::optional<std::string>& out_of_date() const noexcept { return out_of_date_; }
    /// The kind of credentials that authenticated the peer.
    Credentials::Kind kind() const noexcept { return kind_; }
    /// Why `renewed`, of that kind, would not trust the peer. Time does not count.
    std::optional<std::string> objection(const Credentials& renewed) const;
    /// Which certificate of the peer's chain the revocation lists of `other` name.
    std::optional<std::string> revocation(const Credentials& other) const;
    /// Whether negotiate() began with `newest`, so that another handshake would choose nothing newer.
    bool has_tried(const Credentials& newest) const noexcept;
    /// Whether this side has presented the certificate chain of `renewed`. For the kind Certificates.
    bool has_presented(const Credentials& renewed) const noexcept;
    /// For OpenSSL's callback: the client uses the secret with this index.
    void set_secret(std::size_t index) noexcept { secret_ = index; }
    /// How often this side has renewed its keys.
    std::uint64_t key_updates() const noexcept { return key_updates_; }

private:
    struct Negotiation {
        std::optional<CredentialOffers> offers; ///< of a client
        std::optional<CredentialChoice> choice; ///< of a server
        std::string hello; ///< what a server has received in this attempt; handshake_bytes_max bounds it
        bool is_asked_for_next = false;
        bool is_settled = false; ///< by a ServerHello
    };

    Session(std::shared_ptr<const Credentials> credentials, Side side, WallTime now,
            std::shared_ptr<ChunkPool> chunks, std::uint64_t records_per_key) noexcept;
    bool begin();
    const Credentials& in_use() const noexcept;
    bool prepare_next_attempt();
    void end_negotiation() noexcept;
    bool accepts_offer() noexcept;
    bool accept_peer();
    bool tells_why() const noexcept;
    Step failed(std::string reason);
    std::string why_refused(const std::string& reason) const;
    bool renew_keys();
    bool encrypt(std::span<const std::byte> bytes);
    friend int choose_credentials(SSL* ssl, int* alert, void* argument);
    friend int add_knock(SSL* ssl, unsigned int type, unsigned int context, const unsigned char** out,
                         std::size_t* out_size, X509* certificate, std::size_t index, int* alert,
                         void* argument);
    friend int add_offer(SSL* ssl, unsigned int type, unsigned int context, const unsigned char** out,
                         std::size_t* out_size, X509* certificate, std::size_t index, int* alert,
                         void* argument);
    bool hears_knock();
    bool hears_hello(bool offers_secret);
    static int judge_certificate(int is_good, X509_STORE_CTX* check);
    static void saw_message(int is_written, int version, int type, const void* bytes, std::size_t size,
                            SSL* ssl, void* session);

    std::shared_ptr<const Credentials> credentials_; // owns the context and the secrets
    std::shared_ptr<const Credentials> secrets_;     ///< beside certificates, for who says one
    Credentials::Kind kind_;                         ///< what this connection is judged by
    std::optional<bool> offers_secret_;              ///< the client
    std::optional<Knock> knock_;                     ///< the client's
    std::size_t secret_ = 0;                         ///< its index; a client presents the first
    std::unique_ptr<Negotiation> negotiation_;       ///< from negotiate() to the end of the handshake
    std::array<unsigned char, 32> tried_{};          ///< the digest of the newest credentials in it
    const Side side_;
    const WallTime now_;
    const std::uint64_t records_per_key_;
    WireBuffers buffers_;
    OwnedSsl ssl_; // before buffers_ and credentials_ go
    std::optional<Error> error_;
    std::optional<std::string> refusal_; // of the certificate
    std::optional<std::string> out_of_date_;
    std::array<std::byte, 32> binding_{};
    std::size_t handshake_bytes_ = 0;
    bool is_done_ = false;
    bool asked_for_keys_ = false;
    int key_updates_in_row_ = 0;
    std::uint64_t key_updates_ = 0;
    std::uint64_t written_ = 0; // records with the present keys
    std::uint64_t read_ = 0;
    std::uint64_t read_total_ = 0;
    std::uint64_t turn_began_at_ = 0;
};

} // namespace muster::tls
