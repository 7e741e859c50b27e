// SPDX-License-Identifier: Apache-2.0
#include <muster/tls/renewal.hpp>

#include "credentials_impl.hpp"
#include "files.hpp"
#include "succession.hpp"
#include <algorithm>
#include <utility>

namespace muster::tls {
namespace {

result<std::shared_ptr<const Credentials>> load_again(const Credentials::Impl& impl) {
    switch (impl.kind) {
    case Credentials::Kind::Certificates: return load_certificates(impl.files, impl.trust);
    case Credentials::Kind::Https: return load_https(impl.files, impl.trust);
    case Credentials::Kind::Secrets: break;
    }
    return Credentials::load_secrets(impl.secrets_file);
}

} // namespace

Follower::Follower(std::shared_ptr<const Credentials> in_use, Check check, std::function<void()> renewed)
    : in_use_(std::move(in_use)), check_(std::move(check)), renewed_(std::move(renewed)) {
    Succession& succession = in_use_->impl().succession;
    const std::scoped_lock lock{succession.mutex_};
    succession.followers_.push_back(this);
}

Follower::~Follower() {
    Succession& succession = in_use_->impl().succession;
    const std::scoped_lock lock{succession.mutex_};
    std::erase(succession.followers_, this);
}

std::shared_ptr<const Credentials> Succession::successor() const {
    const std::scoped_lock lock{mutex_};
    return successor_;
}

result<bool> Succession::advance(const Credentials& first, std::shared_ptr<const Credentials> next) {
    const std::scoped_lock lock{mutex_};
    const Credentials& present = successor_ ? *successor_ : first;
    const bool differs = present.impl().digest != next->impl().digest ||
                         present.impl().trust.wildcards != next->impl().trust.wildcards;
    for (const Follower* const follower : followers_)
        if (auto ok = follower->check_ ? follower->check_(present, *next) : result<void>{}; !ok)
            return ok.error();
    if (next.get() == &first) next.reset(); // it would own itself
    successor_.swap(next);                  // `next` frees the predecessor after the lock is released
    for (const Follower* const follower : followers_)
        if (differs && follower->renewed_) follower->renewed_();
    return differs;
}

result<void> check_time_of_successor(const std::shared_ptr<const Credentials>& in_use,
                                     const Credentials& next, WallTime now) {
    const auto is_same = [](const auto& a, const auto& b) { return a.from == b.from && a.until == b.until; };
    if (std::ranges::equal(latest(in_use)->impl().chain, next.impl().chain, is_same)) return {};
    return next.check_time(now);
}

result<bool> renew(const std::shared_ptr<const Credentials>& in_use, std::shared_ptr<const Credentials> next,
                   WallTime now) {
    if (!in_use || !next || in_use->kind() != next->kind())
        return Error{Errc::invalid_argument,
                     "credentials",
                     "the new credentials must be of the same kind as the current ones",
                     {}};
    if (auto ok = check_time_of_successor(in_use, *next, now); !ok) return ok.error();
    return in_use->impl().succession.advance(*in_use, std::move(next));
}

result<bool> reload(const std::shared_ptr<const Credentials>& in_use, WallTime now) {
    const auto present = latest(in_use);
    const auto paths = present ? present->impl().paths() : std::vector<std::string>{};
    if (paths.empty())
        return Error{Errc::not_supported, "credentials", "the credentials were not loaded from files", {}};
    const FileStamps before = stamps_of(paths);
    auto next = load_again(present->impl());
    // Otherwise the set could have files from both sides of a symlink swap.
    if (stamps_of(paths) != before)
        return Error{Errc::io, paths.front(), "the files changed while they were being read: try again", {}};
    if (!next) return next.error();
    return renew(in_use, std::move(*next), now);
}

std::shared_ptr<const Credentials> latest(const std::shared_ptr<const Credentials>& in_use) {
    auto successor = in_use ? in_use->impl().succession.successor() : nullptr;
    return successor ? successor : in_use;
}

} // namespace muster::tls
