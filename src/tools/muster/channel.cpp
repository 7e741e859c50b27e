// SPDX-License-Identifier: Apache-2.0
#include "channel.hpp"

#include "tls/openssl.hpp"
#include <algorithm>
#include <cerrno>
#include <fmt/format.h>
#include <netdb.h>
#include <openssl/err.h>
#include <poll.h>
#include <sys/socket.h>
#include <system_error>
#include <unistd.h>
#include <utility>

namespace muster::tools {
namespace {

using Clock = std::chrono::steady_clock;
using Addresses = tls::Owned<addrinfo, ::freeaddrinfo>;

constexpr std::size_t read_bytes_max = 64 * 1024;

Error timed_out() { return Error{Errc::timed_out, {}, "it did not answer in time", {}}; }
Error broken(int why) {
    return Error{Errc::unreachable, {}, std::system_category().message(why != 0 ? why : ECONNRESET), {}};
}

class Socket {
public:
    Socket() = default;
    explicit Socket(int fd) noexcept : fd_(fd) {}
    Socket(Socket&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
    Socket& operator=(Socket&& other) noexcept {
        std::swap(fd_, other.fd_);
        return *this;
    }
    ~Socket() {
        if (fd_ >= 0) ::close(fd_);
    }
    int fd() const noexcept { return fd_; }

    /// False: it is too late.
    bool wait(short events, Clock::time_point deadline) const {
        for (;;) {
            const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now()).count();
            pollfd one{fd_, events, 0};
            const int ready = ::poll(&one, 1, static_cast<int>(std::clamp<std::int64_t>(left, 0, 3'600'000)));
            if (ready > 0) return true;
            if (left <= 0 || (ready < 0 && errno != EINTR)) return false;
        }
    }

private:
    int fd_ = -1;
};

result<Socket> connect_to(const addrinfo& at, Clock::time_point deadline) {
    Socket socket{::socket(at.ai_family, at.ai_socktype | SOCK_NONBLOCK | SOCK_CLOEXEC, at.ai_protocol)};
    if (socket.fd() < 0) return broken(errno);
    if (::connect(socket.fd(), at.ai_addr, at.ai_addrlen) == 0) return socket;
    if (errno != EINPROGRESS) return broken(errno);
    if (!socket.wait(POLLOUT, deadline)) return timed_out();
    int why = 0;
    socklen_t size = sizeof why;
    if (::getsockopt(socket.fd(), SOL_SOCKET, SO_ERROR, &why, &size) != 0) why = errno;
    if (why != 0) return broken(why);
    return socket;
}

/// What a failure of TLS means for who has to mend it.
Error tls_error(SSL* ssl, const std::string& host) {
    const auto error = [](std::string why) { return Error{Errc::mismatch, {}, std::move(why), {}}; };
    const long verdict = SSL_get_verify_result(ssl);
    const int reason = ERR_GET_REASON(ERR_peek_error());
    const std::string said = tls::take_errors();
    if (verdict == X509_V_ERR_HOSTNAME_MISMATCH || verdict == X509_V_ERR_IP_ADDRESS_MISMATCH)
        return error(fmt::format("its certificate is not for {}", host));
    if (verdict == X509_V_ERR_CERT_HAS_EXPIRED || verdict == X509_V_ERR_CERT_NOT_YET_VALID)
        return error(
            fmt::format("{}: renew it, or set this machine's clock", X509_verify_cert_error_string(verdict)));
    if (verdict != X509_V_OK)
        return error(fmt::format("its certificate is not trusted ({}): name its authority with --ca-file",
                                 X509_verify_cert_error_string(verdict)));
    if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST)
        return error("it does not speak TLS: write http://");
    if (reason == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED || reason == SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE)
        return error("it refuses this client, perhaps for want of a certificate: --client-cert (" + said +
                     ")");
    return error("TLS: " + said);
}

} // namespace

result<Trust> make_trust(const TrustFiles& files) {
    const auto bad = [](const std::string& file, const char* advice) {
        return Error{Errc::invalid_argument, fmt::format("'{}'", file), advice + tls::take_errors(), {}};
    };
    Trust trust{SSL_CTX_new(TLS_client_method()), SSL_CTX_free};
    SSL_CTX* const context = trust.get();
    if (context == nullptr || SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) != 1)
        return Error{Errc::not_supported, "OpenSSL", tls::take_errors(), {}};
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    // An intermediate CA in --ca-file is a trust anchor, as it is for nodes.
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    const std::string& authorities = files.authorities;
    if (authorities.empty())
        SSL_CTX_set_default_verify_paths(context);
    else if (SSL_CTX_load_verify_file(context, authorities.c_str()) != 1)
        return bad(authorities, "is no file of certificates in PEM form: ");
    if (files.certificate.empty()) return trust;
    const std::string& key = files.key.empty() ? files.certificate : files.key;
    if (SSL_CTX_use_certificate_chain_file(context, files.certificate.c_str()) != 1)
        return bad(files.certificate, "is no certificate in PEM form: ");
    if (SSL_CTX_use_PrivateKey_file(context, key.c_str(), SSL_FILETYPE_PEM) != 1)
        return bad(key, "is not the certificate's private key in PEM form: ");
    return trust;
}

struct Channel::Impl {
    Socket socket;
    std::string host;
    Clock::time_point deadline;
    Trust trust;
    tls::OwnedSsl ssl; ///< null: plain TCP

    result<void> shake_hands();
    /// Repeats a function of OpenSSL until it need not wait for the socket any more. False: the stream has
    /// ended.
    template <class Function>
    result<bool> repeat(Function function);
};

template <class Function>
result<bool> Channel::Impl::repeat(Function function) {
    for (;;) {
        tls::forget_errors();
        errno = 0;
        const int done = function(ssl.get());
        if (done == 1) return true;
        const int why = SSL_get_error(ssl.get(), done);
        if (why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE) {
            if (!socket.wait(why == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT, deadline)) return timed_out();
            continue;
        }
        if (why == SSL_ERROR_ZERO_RETURN) return false;
        if (why == SSL_ERROR_SYSCALL) return broken(errno);
        return tls_error(ssl.get(), host);
    }
}

result<void> Channel::Impl::shake_hands() {
    ssl.reset(SSL_new(trust.get()));
    if (!ssl || SSL_set_fd(ssl.get(), socket.fd()) != 1)
        return Error{Errc::no_memory, "TLS", tls::take_errors(), {}};
    SSL_set_connect_state(ssl.get());
    SSL_set_hostflags(ssl.get(), X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    const bool is_literal = X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl.get()), host.c_str()) == 1;
    // The macro SSL_set_tlsext_host_name expands to this SSL_ctrl call, but with an old-style cast.
    if (!is_literal && (SSL_set1_host(ssl.get(), host.c_str()) != 1 ||
                        SSL_ctrl(ssl.get(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
                                 const_cast<char*>(host.c_str())) != 1))
        return Error{Errc::invalid_argument, host, tls::take_errors(), {}};
    auto done = repeat(SSL_do_handshake);
    if (!done) return done.error();
    if (!*done) return broken(0);
    return {};
}

Channel::Channel(std::unique_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
Channel::Channel(Channel&&) noexcept = default;
Channel& Channel::operator=(Channel&&) noexcept = default;
Channel::~Channel() = default;

void Channel::expires_after(std::chrono::milliseconds timeout) noexcept {
    impl_->deadline = Clock::now() + timeout;
}

result<Channel> Channel::open(const std::string& host, const std::string& port, const Trust& trust,
                              std::chrono::milliseconds timeout) {
    auto impl = std::make_unique<Impl>();
    impl->host = host;
    impl->trust = trust;
    impl->deadline = Clock::now() + timeout;
    addrinfo wanted{};
    wanted.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (const int failed = ::getaddrinfo(host.c_str(), port.c_str(), &wanted, &found); failed != 0)
        return Error{Errc::not_found, {}, ::gai_strerror(failed), {}};
    const Addresses addresses{found};
    result<Socket> socket = broken(EADDRNOTAVAIL);
    for (const addrinfo* at = found; at != nullptr && !socket; at = at->ai_next)
        socket = connect_to(*at, impl->deadline);
    if (!socket) return socket.error();
    impl->socket = std::move(*socket);
    if (trust)
        if (auto shaken = impl->shake_hands(); !shaken) return shaken.error();
    return Channel{std::move(impl)};
}

result<void> Channel::write(std::string_view text) {
    while (!text.empty()) {
        std::size_t count = 0;
        if (impl_->ssl) {
            const auto written =
                impl_->repeat([&](SSL* ssl) { return SSL_write_ex(ssl, text.data(), text.size(), &count); });
            if (!written) return written.error();
            if (!*written) return broken(0);
        } else {
            const ssize_t sent = ::send(impl_->socket.fd(), text.data(), text.size(), MSG_NOSIGNAL);
            if (sent < 0 && errno != EAGAIN && errno != EINTR) return broken(errno);
            if (sent < 0 && !impl_->socket.wait(POLLOUT, impl_->deadline)) return timed_out();
            count = sent < 0 ? 0 : static_cast<std::size_t>(sent);
        }
        text.remove_prefix(count);
    }
    return {};
}

result<std::string> Channel::read() {
    std::string bytes(read_bytes_max, '\0');
    std::size_t count = 0;
    if (impl_->ssl) {
        const auto got =
            impl_->repeat([&](SSL* ssl) { return SSL_read_ex(ssl, bytes.data(), bytes.size(), &count); });
        if (!got) return got.error();
    } else {
        for (;;) {
            const ssize_t got = ::recv(impl_->socket.fd(), bytes.data(), bytes.size(), 0);
            if (got >= 0) {
                count = static_cast<std::size_t>(got);
                break;
            }
            if (errno != EAGAIN && errno != EINTR) return broken(errno);
            if (!impl_->socket.wait(POLLIN, impl_->deadline)) return timed_out();
        }
    }
    bytes.resize(count);
    return bytes;
}

} // namespace muster::tools
