// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Connects tls::renew() with the users of the credentials. Free of OpenSSL's headers. Any thread.
#include <functional>
#include <memory>
#include <muster/tls/credentials.hpp>
#include <mutex>
#include <vector>

namespace muster::tls {

/// Takes part in every renewal of `in_use` while it exists. Both functions may be empty. They run on the
/// renewing thread under a lock, so they must not call into renewal.hpp.
class Follower {
public:
    /// An error refuses the renewal for all users.
    using Check = std::function<result<void>(const Credentials& present, const Credentials& next)>;

    Follower(std::shared_ptr<const Credentials> in_use, Check check, std::function<void()> renewed);
    ~Follower();
    Follower(const Follower&) = delete;
    Follower& operator=(const Follower&) = delete;

private:
    friend class Succession;
    const std::shared_ptr<const Credentials> in_use_;
    const Check check_;
    const std::function<void()> renewed_;
};

/// The mutable part of Credentials: their successor and their followers.
class Succession {
public:
    /// Null before the first renewal.
    std::shared_ptr<const Credentials> successor() const;
    /// `first` owns this object. Returns whether the contents have changed.
    result<bool> advance(const Credentials& first, std::shared_ptr<const Credentials> next);

private:
    friend class Follower;
    mutable std::mutex mutex_;
    std::shared_ptr<const Credentials> successor_;
    std::vector<const Follower*> followers_;
};

/// Credentials::check_time of `next`, unless its chain has the validity of the one in use: a node whose
/// certificate has expired must still accept new CAs and revocation lists.
result<void> check_time_of_successor(const std::shared_ptr<const Credentials>& in_use,
                                     const Credentials& next, WallTime now);

} // namespace muster::tls
