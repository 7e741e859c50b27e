// SPDX-License-Identifier: Apache-2.0
#include "keyring.hpp"

#include "net/runtime_gate.hpp"
#include "session.hpp"
#include <algorithm>
#include <muster/tls/renewal.hpp>
#include <utility>

namespace muster::tls {

Keyring::Keyring(net::Runtime& runtime, Observer observer, Duration grace)
    : runtime_(runtime), observer_(std::move(observer)), grace_(grace) {}

std::shared_ptr<Keyring> Keyring::make(net::Runtime& runtime, std::shared_ptr<const Credentials> credentials,
                                       std::shared_ptr<const Credentials> also_takes, Observer observer,
                                       Duration grace) {
    std::shared_ptr<Keyring> keyring{new Keyring{runtime, std::move(observer), grace}};
    keyring->hold(keyring->presented_, std::move(credentials));
    if (also_takes) keyring->hold(keyring->accepted_, std::move(also_takes));
    if (grace > Duration::zero()) keyring->current_ = {keyring->credentials(), keyring->also_takes()};
    std::erase(keyring->current_, nullptr);
    return keyring;
}

void Keyring::hold(Held& held, std::shared_ptr<const Credentials> in_use) {
    const std::scoped_lock lock{mutex_};
    held.in_use = std::move(in_use);
    held.follower.emplace(held.in_use, nullptr, announcer());
}

/// Returns a function for any thread.
std::function<void()> Keyring::announcer() {
    return [&runtime = runtime_, alive = lifetime_gate(runtime_), weak = weak_from_this()] {
        alive->pass([&](net::Runtime&) {
            runtime.post([weak] {
                if (const auto self = weak.lock()) self->begin_checks();
            });
        });
    };
}

std::shared_ptr<const Credentials> Keyring::credentials() const {
    const std::scoped_lock lock{mutex_};
    return latest(presented_.in_use);
}

std::shared_ptr<const Credentials> Keyring::also_takes() const {
    const std::scoped_lock lock{mutex_};
    return latest(accepted_.in_use);
}

void Keyring::replace(std::shared_ptr<const Credentials> credentials) {
    hold(presented_, std::move(credentials));
    announcer()();
}

void Keyring::stop() {
    const std::scoped_lock lock{mutex_};
    presented_.follower.reset();
    accepted_.follower.reset();
}

std::shared_ptr<const Credentials> Keyring::of_kind(Credentials::Kind kind) const {
    auto presented = credentials();
    return presented->kind() == kind ? presented : also_takes();
}

/// Also called before each use, because a renewal shows in credentials() before its announcement arrives.
void Keyring::keep_replaced() {
    for (auto& current : current_) {
        auto replaced = std::exchange(current, of_kind(current->kind()));
        if (replaced == current || have_same_trust(*replaced, *current)) continue;
        if (previous_.size() == previous_credentials_max) {
            previous_.pop_back();
            runtime_.metrics().counter("transport.tls.graces_cut_short").add();
        }
        previous_.insert(previous_.begin(), {std::move(replaced), runtime_.monotonic_now() + grace_});
        await_end_of_grace();
    }
}

void Keyring::await_end_of_grace() {
    if (previous_.empty() || std::exchange(awaits_end_of_grace_, true)) return;
    const Instant until = previous_.back().until;
    runtime_.schedule(until, [weak = weak_from_this(), until] {
        const auto self = weak.lock();
        if (!self) return;
        self->awaits_end_of_grace_ = false;
        std::erase_if(self->previous_, [until](const Previous& one) { return one.until <= until; });
        self->await_end_of_grace();
        self->begin_checks();
    });
}

CredentialList Keyring::previous() {
    keep_replaced();
    CredentialList list;
    for (const Previous& one : previous_) list.push_back(one.credentials);
    return list;
}

/// Each reload replaces a link once. So the end that reloads later moves it to the new credentials, and the
/// end of the grace finds nothing to close.
bool Keyring::is_outdated(const Session& session) {
    const auto newest = of_kind(session.kind());
    keep_replaced();
    if (!previous_.empty() && session.has_tried(*newest)) return false;
    if (session.kind() == Credentials::Kind::Certificates) return !session.has_presented(*newest);
    return !previous_.empty() && session.objection(*newest).has_value();
}

std::optional<Error> Keyring::objection(const Session& session) {
    const auto newest = of_kind(session.kind());
    auto why = session.objection(*newest);
    if (!why) return std::nullopt;
    const CredentialList kept = previous();
    const auto trusts = [&session](const auto& one) {
        return one->kind() == session.kind() && !session.objection(*one);
    };
    if (std::ranges::any_of(kept, trusts)) {
        // Previous credentials do not know what has been revoked since.
        why = session.revocation(*newest);
        for (const auto& one : kept)
            if (!why) why = session.revocation(*one);
        if (!why) return std::nullopt;
    }
    return Error{Errc::mismatch, "TLS", "the peer is no longer trusted: " + *why, {}};
}

std::uint64_t Keyring::add(std::function<void()> check) {
    checks_.emplace(++added_, std::move(check));
    return added_;
}

void Keyring::begin_checks() {
    keep_replaced();
    observer_.renewed();
    checked_ = 0;
    due_ = added_;
    if (!std::exchange(is_checking_, true)) check_some();
}

void Keyring::check_some() {
    for (std::size_t count = 0; count < checks_per_turn_max; ++count) {
        const auto next = checks_.upper_bound(checked_);
        is_checking_ = next != checks_.end() && next->first <= due_;
        if (!is_checking_) return;
        checked_ = next->first;
        const std::function<void()> check = next->second; // it may remove itself
        check();
    }
    runtime_.schedule(runtime_.monotonic_now() + std::chrono::milliseconds{1}, [weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->check_some();
    });
}

} // namespace muster::tls
