// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The current credentials of one transport or server, and the open connections that rest on them.
#include "credential_choice.hpp"
#include "succession.hpp"
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <muster/net/runtime.hpp>
#include <mutex>
#include <optional>
#include <vector>

namespace muster::tls {

class Session;

/// After a renewal, and at the end of its grace, it has every connection check its peer again, a few per loop
/// iteration. Only its owner keeps a shared_ptr to it. Runtime's thread, unless marked.
class Keyring : public std::enable_shared_from_this<Keyring> {
public:
    /// Each check verifies a certificate chain.
    static constexpr std::size_t checks_per_turn_max = 4;

    struct Observer {
        std::function<void()> renewed; ///< also when a grace has ended
        std::function<void(const net::Endpoint& remote, const Error& why)> closed;
    };

    /// `also_takes` may be null. For `grace` after a renewal it also keeps the previous credentials.
    static std::shared_ptr<Keyring> make(net::Runtime& runtime,
                                         std::shared_ptr<const Credentials> credentials,
                                         std::shared_ptr<const Credentials> also_takes, Observer observer,
                                         Duration grace = {});

    std::shared_ptr<const Credentials> credentials() const; ///< any thread
    std::shared_ptr<const Credentials> also_takes() const;  ///< any thread
    /// Those of either kind that are within their grace, newest first.
    CredentialList previous();
    /// Uses `credentials` and their renewals from now on. Any thread.
    void replace(std::shared_ptr<const Credentials> credentials);
    /// Later renewals no longer touch the Runtime. Any thread.
    void stop();

    /// Why the current and previous credentials do not trust the peer of a finished handshake.
    std::optional<Error> objection(const Session& session);
    /// Whether a new handshake should replace this one: this side's certificate has been replaced since, or
    /// the secret is within its grace.
    bool is_outdated(const Session& session);
    /// `check` is called after each renewal, until remove() gets the returned number.
    std::uint64_t add(std::function<void()> check);
    void remove(std::uint64_t number) noexcept { checks_.erase(number); }
    void report_closed(const net::Endpoint& remote, const Error& why) const { observer_.closed(remote, why); }

private:
    struct Held {
        std::shared_ptr<const Credentials> in_use;
        std::optional<Follower> follower;
    };
    struct Previous {
        std::shared_ptr<const Credentials> credentials;
        Instant until;
    };

    Keyring(net::Runtime& runtime, Observer observer, Duration grace);
    void hold(Held& held, std::shared_ptr<const Credentials> in_use);
    std::shared_ptr<const Credentials> of_kind(Credentials::Kind kind) const;
    std::function<void()> announcer();
    void keep_replaced();
    void await_end_of_grace();
    void begin_checks();
    void check_some();

    net::Runtime& runtime_;
    const Observer observer_;
    const Duration grace_;
    CredentialList current_;         ///< as keep_replaced() last saw them; empty without a grace
    std::vector<Previous> previous_; ///< newest first; at most previous_credentials_max
    bool awaits_end_of_grace_ = false;
    mutable std::mutex mutex_; ///< for the next two
    Held presented_;
    Held accepted_;
    std::map<std::uint64_t, std::function<void()>> checks_;
    std::uint64_t added_ = 0;
    /// The numbers in (checked_, due_] are still to be checked. Later ones have met the new credentials.
    std::uint64_t checked_ = 0;
    std::uint64_t due_ = 0;
    bool is_checking_ = false;
};

} // namespace muster::tls
