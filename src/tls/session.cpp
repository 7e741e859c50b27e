// SPDX-License-Identifier: Apache-2.0
#include "session.hpp"

#include "certificate_names.hpp"
#include "credentials_impl.hpp"
#include <algorithm>
#include <cstring>
#include <fmt/format.h>
#include <openssl/crypto.h>
#include <utility>

namespace muster::tls {
namespace {

constexpr std::size_t record_bytes = SSL3_RT_MAX_PLAIN_LENGTH;
constexpr std::string_view binding_label = "EXPORTER-muster-incarnation";
/// A peer that never renews its own keys is asked to after this many times records_per_key, and given up
/// after the second.
constexpr std::uint64_t asked_after = 2;
constexpr std::uint64_t given_up_after = 8;
/// The alert with which a server asks for the client's next credentials.
constexpr std::array<unsigned char, 7> next_attempt_alert{SSL3_RT_ALERT,           3, 3, 0, 2, SSL3_AL_FATAL,
                                                          SSL_AD_HANDSHAKE_FAILURE};

std::string validity_text(const X509* certificate, WallTime now) {
    const auto validity =
        certificate != nullptr ? validity_of(*certificate) : Error{Errc::malformed, {}, {}, {}};
    if (!validity) return "its validity period cannot be read";
    return fmt::format("it is valid from {} to {}, but the local time is {}", to_utc(validity->from),
                       to_utc(validity->until), to_utc(now));
}

} // namespace

Session::Session(std::shared_ptr<const Credentials> credentials, Side side, WallTime now,
                 std::shared_ptr<ChunkPool> chunks, std::uint64_t records_per_key) noexcept
    : credentials_(std::move(credentials)), kind_(credentials_->kind()), side_(side), now_(now),
      records_per_key_(records_per_key), buffers_(std::move(chunks)) {}

result<std::unique_ptr<Session>> Session::make(std::shared_ptr<const Credentials> credentials, Side side,
                                               WallTime now, std::shared_ptr<ChunkPool> chunks,
                                               std::uint64_t records_per_key,
                                               std::shared_ptr<const Credentials> also_takes) {
    // With both kinds a server begins with certificates, and changes when it hears of a secret.
    const bool begins_with_other =
        side == Side::Server && also_takes && credentials->kind() == Credentials::Kind::Secrets;
    if (begins_with_other) credentials.swap(also_takes);
    std::unique_ptr<Session> session{
        new Session{std::move(credentials), side, now, std::move(chunks), records_per_key}};
    if (side == Side::Server) session->secrets_ = std::move(also_takes);
    if (session->begin()) return session;
    return Error{Errc::no_memory, "TLS", take_errors(), {}};
}

bool Session::begin() {
    ssl_.reset(SSL_new(credentials_->impl().context.get()));
    OwnedBio bio = buffers_.make_bio();
    if (!ssl_ || !bio || SSL_set_app_data(ssl_.get(), this) != 1) return false;
    SSL* const ssl = ssl_.get();
    BIO* const both = bio.release();
    SSL_set_bio(ssl, both, both);             // which owns it now
    SSL_clear_mode(ssl, SSL_MODE_AUTO_RETRY); // a flood of KeyUpdates would be read in one call
    SSL_set_msg_callback(ssl, saw_message);
    SSL_set_msg_callback_arg(ssl, this);
    if (kind_ == Credentials::Kind::Certificates) {
        SSL_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, judge_certificate);
    }
    X509_VERIFY_PARAM_set_time(SSL_get0_param(ssl), static_cast<std::time_t>(now_.ms / 1000));
    if (side_ == Side::Client)
        SSL_set_connect_state(ssl);
    else
        SSL_set_accept_state(ssl);
    return true;
}

int add_knock(SSL* ssl, unsigned int /*type*/, unsigned int /*context*/, const unsigned char** out,
              std::size_t* out_size, X509* /*certificate*/, std::size_t /*index*/, int* /*alert*/,
              void* /*argument*/) {
    const auto* const session = static_cast<const Session*>(SSL_get_app_data(ssl));
    if (session == nullptr || !session->knock_) return 0;
    *out = reinterpret_cast<const unsigned char*>(session->knock_->data());
    *out_size = session->knock_->size();
    return 1;
}

/// For a server, when the client has said what it offers. Also for the second words of a client that was
/// asked for others.
int choose_credentials(SSL* ssl, int* alert, void* /*argument*/) {
    auto& session = *static_cast<Session*>(SSL_get_app_data(ssl));
    if (session.hears_knock()) return SSL_CLIENT_HELLO_RETRY;
    const unsigned char* bytes = nullptr;
    std::size_t size = 0;
    const bool offers_secret = SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_psk, &bytes, &size) == 1;
    if (session.hears_hello(offers_secret) && session.accepts_offer()) return SSL_CLIENT_HELLO_SUCCESS;
    *alert = SSL_AD_ILLEGAL_PARAMETER;
    return SSL_CLIENT_HELLO_ERROR;
}

/// Whether the client has knocked, once.
bool Session::hears_knock() {
    const unsigned char* bytes = nullptr;
    std::size_t size = 0;
    if (knock_ || SSL_client_hello_get0_ext(ssl_.get(), knock_extension, &bytes, &size) != 1 ||
        size != sizeof(Knock))
        return false;
    std::memcpy(knock_.emplace().data(), bytes, size);
    return true;
}

/// Nobody is judged by both kinds: who offers a secret is never asked for a certificate, and has a secret's
/// rights.
bool Session::hears_hello(bool offers_secret) {
    if (offers_secret_) return *offers_secret_ == offers_secret;
    offers_secret_ = offers_secret;
    if (!offers_secret || !secrets_) return true;
    kind_ = Credentials::Kind::Secrets;
    use_secrets(*ssl_, secrets_->impl());
    return true;
}

/// Time alone does not refuse anybody here: who the peer is may matter more (protocol.md §16, Encrypted
/// links).
int Session::judge_certificate(int is_good, X509_STORE_CTX* check) {
    if (is_good == 1) return 1;
    const auto* const ssl =
        static_cast<SSL*>(X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx()));
    auto& self = *static_cast<Session*>(SSL_get_app_data(ssl));
    const int error = X509_STORE_CTX_get_error(check);
    const X509* const certificate = X509_STORE_CTX_get_current_cert(check);
    try { // nothing may be thrown through OpenSSL
        const std::string what =
            fmt::format("{} ({})", X509_verify_cert_error_string(error), subject_and_issuer_of(certificate));
        if (error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID) {
            self.out_of_date_ = fmt::format("{}: {}", what, validity_text(certificate, self.now_));
            X509_STORE_CTX_set_error(check, X509_V_OK);
            return 1;
        }
        self.refusal_ = what;
    } catch (const std::exception&) { // then without a reason
    }
    return 0;
}

void Session::saw_message(int is_written, int /*version*/, int type, const void* bytes, std::size_t size,
                          SSL* /*ssl*/, void* session) {
    auto& self = *static_cast<Session*>(session);
    if (type == SSL3_RT_HEADER) {
        if (is_written != 0) {
            ++self.written_;
        } else {
            ++self.read_;
            ++self.read_total_;
        }
        return;
    }
    if (size == 0) return;
    const unsigned char first = *static_cast<const unsigned char*>(bytes);
    if (Negotiation* const negotiation = self.negotiation_.get()) {
        if (type == SSL3_RT_HANDSHAKE && first == SSL3_MT_SERVER_HELLO) negotiation->is_settled = true;
        if (type == SSL3_RT_ALERT && is_written == 0 && size == 2)
            negotiation->is_asked_for_next =
                static_cast<const unsigned char*>(bytes)[1] == next_attempt_alert.back();
    }
    if (type == SSL3_RT_INNER_CONTENT_TYPE && is_written == 0 && first == SSL3_RT_APPLICATION_DATA)
        self.key_updates_in_row_ = 0;
    if (type != SSL3_RT_HANDSHAKE || first != SSL3_MT_KEY_UPDATE) return;
    if (is_written != 0) {
        self.written_ = 0;
        ++self.key_updates_;
    } else {
        self.read_ = 0;
        self.asked_for_keys_ = false;
        ++self.key_updates_in_row_;
    }
}

void Session::feed(Slice bytes) {
    if (!is_done_) handshake_bytes_ += bytes.size();
    if (negotiation_ && negotiation_->choice && !negotiation_->is_settled)
        negotiation_->hello += bytes.text();
    buffers_.feed(std::move(bytes));
}

Session::Step Session::failed(std::string reason) {
    if (!tells_why()) buffers_.drop_output();
    if (!error_) {
        const Errc code = buffers_.is_out_of_memory() ? Errc::no_memory : Errc::mismatch;
        error_ = Error{code, "TLS", std::move(reason), {}};
    }
    return Step::Failed;
}

// --- previous credentials

void Session::negotiate(const CredentialList& previous) {
    negotiation_ = std::make_unique<Negotiation>();
    if (side_ == Side::Client) {
        negotiation_->offers.emplace(credentials_, previous);
        tried_ = credentials_->impl().digest;
        return;
    }
    CredentialList held{credentials_};
    if (secrets_) held.push_back(secrets_);
    held.insert(held.end(), previous.begin(), previous.end());
    negotiation_->choice.emplace(std::move(held));
}

int add_offer(SSL* ssl, unsigned int /*type*/, unsigned int /*context*/, const unsigned char** out,
              std::size_t* out_size, X509* /*certificate*/, std::size_t /*index*/, int* /*alert*/,
              void* /*argument*/) {
    const auto* const session = static_cast<const Session*>(SSL_get_app_data(ssl));
    if (session == nullptr || !session->negotiation_ || !session->negotiation_->offers) return 0;
    const auto extension = session->negotiation_->offers->extension();
    *out = extension.data();
    *out_size = extension.size();
    return 1;
}

const Credentials& Session::in_use() const noexcept {
    return kind_ == Credentials::Kind::Secrets && secrets_ ? *secrets_ : *credentials_;
}

bool Session::accepts_offer() noexcept {
    if (!negotiation_ || !negotiation_->choice || negotiation_->is_settled) return true;
    const unsigned char* bytes = nullptr;
    std::size_t size = 0;
    SSL_client_hello_get0_ext(ssl_.get(), offer_extension, &bytes, &size);
    return negotiation_->choice->accepts({bytes, size}, in_use());
}

/// After a failure: chooses the credentials and the input with which to begin() again. False: it is final.
bool Session::prepare_next_attempt() {
    if (!negotiation_ || negotiation_->is_settled || handshake_bytes_ > handshake_bytes_max) return false;
    auto& [offers, choice, hello, is_asked_for_next, is_settled] = *negotiation_;
    buffers_.drop_output();
    std::shared_ptr<const Credentials> next;
    if (offers && std::exchange(is_asked_for_next, false)) next = offers->next();
    if (choice && offers_secret_.has_value()) { // it has read a whole ClientHello
        next = choice->instead_of(in_use());
        if (!next && choice->asks_for_next()) {
            next = choice->newest(kind_);
            hello.clear();
            buffers_.append(std::as_bytes(std::span{next_attempt_alert}));
        }
    }
    if (!next) return false;
    ssl_.reset();
    (kind_ == credentials_->kind() ? credentials_ : secrets_) = std::move(next);
    kind_ = credentials_->kind();
    offers_secret_.reset();
    buffers_.feed(hello.empty() ? Slice{} : Slice::copy_of(hello));
    return true;
}

/// An open connection must not keep previous secrets in memory that it does not use.
void Session::end_negotiation() noexcept {
    if (negotiation_ && negotiation_->choice) tried_ = negotiation_->choice->newest(kind_)->impl().digest;
    negotiation_.reset();
}

bool Session::has_tried(const Credentials& newest) const noexcept { return tried_ == newest.impl().digest; }

// --- the handshake

Session::Step Session::shake_hands() {
    if (error_) return Step::Failed;
    if (is_done_) return Step::Done;
    for (;;) {
        forget_errors();
        const int done = SSL_do_handshake(ssl_.get());
        if (done == 1) {
            end_negotiation();
            is_done_ = accept_peer();
            return is_done_ ? Step::Done : Step::Failed;
        }
        const int why = SSL_get_error(ssl_.get(), done);
        if (why == SSL_ERROR_WANT_CLIENT_HELLO_CB) return Step::Knocked;
        if (why != SSL_ERROR_WANT_READ) {
            const std::string reason = take_errors();
            if (!prepare_next_attempt()) return failed(why_refused(reason));
            if (!begin()) return failed(take_errors());
            continue;
        }
        if (handshake_bytes_ > handshake_bytes_max)
            return failed(fmt::format("the handshake exceeds {} bytes", handshake_bytes_max));
        if (!buffers_.has_input()) return Step::NeedsInput;
    }
}

std::string Session::why_refused(const std::string& reason) const {
    if (refusal_) return "the peer's certificate is refused: " + *refusal_;
    const auto kinds = other_kind();
    return kinds ? fmt::format("{} ({})", *kinds, reason) : reason;
}

std::optional<std::string> Session::other_kind() const {
    const bool has_secrets = kind_ == Credentials::Kind::Secrets;
    if (side_ == Side::Client)
        return has_secrets && SSL_get_verify_result(ssl_.get()) != X509_V_OK
                   ? std::optional{"the peer does not know the secret and presented a certificate instead"}
                   : std::nullopt;
    if (!offers_secret_ || *offers_secret_ == has_secrets) return std::nullopt;
    return has_secrets ? "the peer presented no secret, but this node accepts only secrets"
                       : "the peer presented a secret, but this node accepts only certificates";
}

/// What OpenSSL leaves open. One context serves both sides, and a secret would switch off the check of
/// certificates.
bool Session::accept_peer() {
    SSL* const ssl = ssl_.get();
    if (const auto revoked = revocation(*credentials_)) {
        failed("the peer's certificate is refused: " + *revoked);
        return false;
    }
    if (credentials_->kind() == Credentials::Kind::Https) return true; // its context leaves nothing else open
    const unsigned char* protocol = nullptr;
    unsigned int protocol_size = 0;
    SSL_get0_alpn_selected(ssl, &protocol, &protocol_size);
    const bool with_secret = SSL_session_reused(ssl) == 1;
    const bool wants_secret = kind_ == Credentials::Kind::Secrets;
    std::string reason;
    if (SSL_version(ssl) != TLS1_3_VERSION)
        reason = "the peer does not support TLS 1.3";
    else if (std::string_view{reinterpret_cast<const char*>(protocol), protocol_size} != protocol_name)
        reason = fmt::format("the peer does not support {} (ALPN)", protocol_name);
    else if (with_secret != wants_secret || has_certificate() == wants_secret)
        reason = wants_secret ? "the peer does not know the secret" : "the peer has no certificate";
    else if (!wants_secret && SSL_get_verify_result(ssl) != X509_V_OK)
        reason = X509_verify_cert_error_string(SSL_get_verify_result(ssl));
    else if (SSL_export_keying_material(ssl, reinterpret_cast<unsigned char*>(binding_.data()),
                                        binding_.size(), binding_label.data(), binding_label.size(), nullptr,
                                        0, 0) != 1)
        reason = take_errors();
    if (reason.empty()) return true;
    failed(std::move(reason));
    return false;
}

bool Session::tells_why() const noexcept { return credentials_->kind() == Credentials::Kind::Https; }
bool Session::has_certificate() const noexcept { return SSL_get0_peer_certificate(ssl_.get()) != nullptr; }

bool Session::covers(const std::string& host) const {
    return tls::covers(SSL_get0_peer_certificate(ssl_.get()), host, credentials_->impl().trust.wildcards);
}

std::string Session::names() const { return alternative_names_of(SSL_get0_peer_certificate(ssl_.get())); }

std::vector<std::string> Session::uris() const { return uris_of(SSL_get0_peer_certificate(ssl_.get())); }

std::optional<std::string> Session::objection(const Credentials& renewed) const {
    const bool has_secret = kind_ == Credentials::Kind::Secrets;
    const Credentials::Impl& used = in_use().impl();
    const Credentials::Impl& now = renewed.impl();
    if (&used == &now) return std::nullopt;
    if (has_secret) {
        const Credentials::Impl::Secret& secret = used.ids.at(secret_);
        const auto is_same = [&](const Credentials::Impl::Secret& other) {
            return other.id == secret.id && other.size == secret.size &&
                   CRYPTO_memcmp(now.key_of(other).data(), used.key_of(secret).data(), secret.size) == 0;
        };
        if (std::ranges::any_of(now.ids, is_same)) return std::nullopt;
        return fmt::format("secret {} was removed or changed", secret.id);
    }
    if (now.files.authorities.empty()) return std::nullopt; // HTTPS without client certificates
    if (!has_certificate()) return "it has no certificate";
    if (used.trust.wildcards && !now.trust.wildcards)
        return "tls-wildcards was turned off, and its certificate may have matched by a wildcard";
    return chain_objection(now, SSL_get0_peer_certificate(ssl_.get()), SSL_get_peer_cert_chain(ssl_.get()),
                           side_ == Side::Server ? X509_PURPOSE_SSL_CLIENT : X509_PURPOSE_SSL_SERVER);
}

std::optional<std::string> Session::revocation(const Credentials& other) const {
    return other.impl().revoked.objection(SSL_get0_verified_chain(ssl_.get()));
}

bool Session::has_presented(const Credentials& renewed) const noexcept {
    SSL_CTX* const used = credentials_->impl().context.get();
    SSL_CTX* const now = renewed.impl().context.get();
    if (used == now) return true;
    STACK_OF(X509)* used_chain = nullptr;
    STACK_OF(X509)* now_chain = nullptr;
    SSL_CTX_get0_chain_certs(used, &used_chain);
    SSL_CTX_get0_chain_certs(now, &now_chain);
    const int count = std::max(sk_X509_num(used_chain), 0);
    if (count != std::max(sk_X509_num(now_chain), 0)) return false;
    for (int i = 0; i < count; ++i)
        if (X509_cmp(sk_X509_value(used_chain, i), sk_X509_value(now_chain, i)) != 0) return false;
    return X509_cmp(SSL_CTX_get0_certificate(used), SSL_CTX_get0_certificate(now)) == 0;
}

// --- reading

/// To ask OpenSSL in vain costs as much as a small record.
bool Session::is_dry() const noexcept {
    return !error_ && !buffers_.has_input() && SSL_pending(ssl_.get()) == 0;
}

Session::Step Session::read(std::span<std::byte> into, std::size_t& got) {
    got = 0;
    if (error_) return Step::Failed;
    while (got < into.size()) {
        if (read_total_ - turn_began_at_ >= records_per_turn_max)
            return got != 0 ? Step::Done : Step::NeedsTurn;
        if (is_dry()) return got != 0 ? Step::Done : Step::NeedsInput;
        std::size_t count = 0;
        forget_errors();
        const int done = SSL_read_ex(ssl_.get(), into.data() + got, into.size() - got, &count);
        if (key_updates_in_row_ > key_updates_in_row_max) {
            failed("the peer sent too many consecutive key updates");
            break;
        }
        if (read_ > given_up_after * records_per_key_) {
            failed("the peer does not update its keys");
            break;
        }
        if (done == 1) {
            got += count;
            continue;
        }
        const int why = SSL_get_error(ssl_.get(), done);
        if (why == SSL_ERROR_WANT_READ) {
            if (buffers_.has_input()) continue; // that was no data
            return got != 0 ? Step::Done : Step::NeedsInput;
        }
        if (why == SSL_ERROR_ZERO_RETURN)
            error_ = Error{Errc::end_of_stream, "TLS", {}, {}};
        else
            failed(take_errors());
        break;
    }
    return got != 0 ? Step::Done : Step::Failed; // what came before is good
}

// --- writing

/// Before a write. The peer is asked for new keys if it does not think of it itself.
bool Session::renew_keys() {
    const bool asks = !asked_for_keys_ && read_ >= asked_after * records_per_key_;
    if (!asks && written_ < records_per_key_) return true;
    if (SSL_version(ssl_.get()) != TLS1_3_VERSION) return true; // a client of HTTPS that cannot
    asked_for_keys_ = asked_for_keys_ || asks;
    return SSL_key_update(ssl_.get(), asks ? SSL_KEY_UPDATE_REQUESTED : SSL_KEY_UPDATE_NOT_REQUESTED) == 1;
}

bool Session::encrypt(std::span<const std::byte> bytes) {
    std::size_t written = 0;
    forget_errors();
    if (renew_keys() && SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &written) == 1 &&
        written == bytes.size())
        return true;
    failed(take_errors());
    return false;
}

bool Session::write(std::span<const Slice> parts, Cursor& at, std::size_t bytes_max) {
    // After close_notify of the peer it may still be written to.
    if (error_ && *error_ != Errc::end_of_stream) return false;
    const auto rest = [&] { return parts[at.part].bytes().subspan(at.offset); };
    const auto advance = [&](std::size_t count) {
        at.offset += count;
        while (at.part < parts.size() && at.offset == parts[at.part].size()) {
            ++at.part;
            at.offset = 0;
        }
    };
    advance(0); // over what is empty
    while (at.part < parts.size() && buffers_.output_bytes() < bytes_max) {
        const std::span<const std::byte> here = rest();
        if (here.size() >= record_bytes || at.part + 1 == parts.size()) {
            const std::size_t whole = here.size() / record_bytes * record_bytes;
            const std::size_t count =
                std::min(whole != 0 ? whole : here.size(), std::max(bytes_max, record_bytes));
            if (!encrypt(here.first(count))) return false;
            advance(count);
            continue;
        }
        std::array<std::byte, record_bytes> record; // NOLINT(cppcoreguidelines-pro-type-member-init): filled
        std::size_t filled = 0;
        while (at.part < parts.size() && filled < record.size()) {
            const std::size_t count = std::min(rest().size(), record.size() - filled);
            std::memcpy(record.data() + filled, rest().data(), count);
            filled += count;
            advance(count);
        }
        if (!encrypt(std::span{record}.first(filled))) return false;
    }
    return true;
}

void Session::finish() noexcept {
    forget_errors();
    if (is_done_ && (!error_ || *error_ == Errc::end_of_stream)) SSL_shutdown(ssl_.get());
    forget_errors();
}

} // namespace muster::tls
