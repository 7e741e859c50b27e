// SPDX-License-Identifier: Apache-2.0
/// The protocol of 5f064bc, and the poll that finds out whether it is needed.
///
/// A member replies to an ask for a shard once it neither runs it nor asks for it itself. So of two nodes
/// that want it, neither begins before the other gives in. An ask is the shard's number. The reply is the
/// version of the member's copy, a blank, and the state. The newest state counts.
#include "shards_impl.hpp"

#include "base/sorted_vector.hpp"
#include <algorithm>
#include <charconv>

namespace muster {
namespace {

/// Shards that are asked for at a time: each asks every member.
constexpr std::size_t asked_for_max = 32;
/// The reply comes when the shard is free, so this only bounds the wait for an ask that was lost.
constexpr std::chrono::seconds shard_reply_timeout{5};
/// Of one shard. One is more than usual.
constexpr std::size_t shard_askers_max = 64;
/// Until a member is asked again that could not be.
constexpr std::chrono::milliseconds ask_again_after{200};
constexpr std::chrono::milliseconds poll_pause_max{30'000};
/// Nodes that start together join within this time. Their shards then begin in place, and not first on the
/// bootstrap node.
constexpr std::chrono::milliseconds bootstrap_grace{100};
constexpr std::string_view poll_manifest = "poll";
constexpr std::string_view holds_none = "none";

std::optional<std::uint64_t> decimal_in(std::string_view text) noexcept {
    std::uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
    return number;
}

} // namespace

// --- whether asks are needed

void Shards::Impl::note_members(const DaemonSnapshot& now) {
    std::vector<UniqueAddress> others;
    for (const Member& member : now.members())
        if (member.unique_address() != now.self() && now.state->is_own_dc(member) && member.is_voting() &&
            (role_.empty() || member.has_role(role_)))
            others.push_back(member.unique_address());
    if (!std::ranges::includes(others, others_)) {
        needs_takeover_ = has_joined_ && mode_ != Mode::Direct;
        for (Shard& shard : shards_)
            std::erase_if(shard.askers, [&](const Asker& one) { return !sorted_contains(others, one.node); });
    }
    others_ = std::move(others);
    const Member* const self = now.state->latest().find(now.self());
    has_joined_ = self != nullptr && self->up_number() != Member::never_up;
    has_older_member_ = std::ranges::any_of(
        others_, [this](const UniqueAddress& node) { return services_.runs_older_release(node); });
    if (has_older_member_) use_asks();
}

/// Another node may begin a shard that this one has called free, so a poll from before does not count.
void Shards::Impl::use_asks() {
    mode_ = Mode::Asking;
    poll_.is_clean = false;
}

bool Shards::Impl::holds_outside_group() const {
    for (std::size_t i = 0; i < count(); ++i)
        if (local_.copy(i).is_owed && !shards_[i].is_assigned) return true;
    return has_older_member_ || open_asks_ != 0;
}

void Shards::Impl::poll() {
    if (mode_ == Mode::Direct || has_older_member_ || !has_joined_ || poll_.next) return;
    // An older member with a sink never replies. The handshake reveals it, without an event.
    if (poll_.missing != 0) return look_later(again_, ask_again_after);
    if (needs_takeover_) {
        if (takeover_) return;
        takeover_ = lease_.take_over(0, unless_stopped([](Impl& self, OwnershipLease::Epoch /*epoch*/) {
                                         self.note_members(self.node_.snapshot());
                                         self.needs_takeover_ = false;
                                         self.takeover_.detach();
                                         self.look();
                                     }));
        return;
    }
    if (std::exchange(starts_with_node_, false) && others_.empty())
        grace_ = node_.call_after(bootstrap_grace, unless_stopped([](Impl& self) { self.end_grace(); }));
    poll_.is_clean = true;
    poll_.missing = others_.size();
    if (others_.empty()) return end_poll();
    for (const UniqueAddress& other : others_)
        node_.async_ask(
            other.address(), {.target_path = service_path_, .manifest = poll_manifest, .priority = true},
            shard_reply_timeout,
            unless_stopped([](Impl& self, const result<Answer>& reply) { self.on_polled(reply); }));
    look_later(again_, ask_again_after);
}

void Shards::Impl::end_grace() {
    if (!grace_) return;
    grace_.end();
    look_later(soon_, {});
}

void Shards::Impl::on_polled(const result<Answer>& reply) {
    if (reply && reply->payload.text() != holds_none) use_asks();
    if (!reply && reply.error() != Errc::not_found) poll_.is_clean = false;
    if (--poll_.missing != 0) return;
    note_members(node_.snapshot());
    end_poll();
    look();
}

void Shards::Impl::end_poll() {
    if (poll_.is_clean && !needs_takeover_ && !holds_outside_group()) {
        mode_ = Mode::Direct;
        poll_.pause = {};
        return;
    }
    // Asks make progress meanwhile, but a node that does not know the mode begins nothing.
    poll_.pause = mode_ == Mode::Asking ? std::clamp(2 * poll_.pause, ask_again_after, poll_pause_max)
                                        : ask_again_after / 10;
    poll_after(poll_.pause);
}

void Shards::Impl::poll_after(std::chrono::milliseconds pause) {
    poll_.next = node_.call_after(pause, unless_stopped([](Impl& self) {
                                      self.poll_.next.detach();
                                      self.look();
                                  }));
}

// --- asking

void Shards::Impl::ask_for_some() {
    for (std::size_t i = 0; i < count() && mode_ == Mode::Asking && asked_for_ < asked_for_max; ++i) {
        if (!may_begin(i)) continue;
        if (awaits_removals()) return; // a removed member that was cut off may go on for a while
        ask_for(i);
    }
}

void Shards::Impl::ask_for(std::size_t shard) {
    if (others_.empty()) return begin(shard);
    Shard& wanted = shards_[shard];
    wanted.is_asked_for = true;
    wanted.missing = others_.size();
    ++wanted.round;
    ++asked_for_;
    open_asks_ += others_.size();
    const std::string number = std::to_string(shard);
    for (const UniqueAddress& other : others_) {
        const bool is_older = services_.runs_older_release(other);
        const auto on_reply = [shard, round = wanted.round, other, is_older](Impl& self,
                                                                             const result<Answer>& reply) {
            self.on_reply(shard, round, is_older == self.services_.runs_older_release(other), reply);
        };
        node_.async_ask(other.address(),
                        {.target_path = is_older ? path_ : service_path_,
                         .manifest = "shard",
                         .payload = payload_of(number)},
                        shard_reply_timeout, unless_stopped(on_reply));
    }
}

void Shards::Impl::on_reply(std::size_t shard, std::uint64_t round, bool was_understood,
                            const result<Answer>& reply) {
    --open_asks_;
    if (reply) { // also in a late reply: its sender may have exited since
        const std::string_view text = reply->payload.text();
        const auto blank = text.find(' ');
        const auto version = decimal_in(text.substr(0, blank));
        if (version && blank != std::string_view::npos)
            local_.offer(shard, *version, std::string{text.substr(blank + 1)});
    }
    Shard& wanted = shards_[shard];
    if (!wanted.is_asked_for || wanted.round != round) return;
    // A member that answers not_found has no Shards, and so runs none.
    if (!reply && (reply.error() != Errc::not_found || !was_understood)) {
        stop_asking(shard);
        return look_later(again_, ask_again_after);
    }
    if (--wanted.missing != 0) return;
    stop_asking(shard);
    if (may_begin(shard)) begin(shard);
    ask_for_some();
}

void Shards::Impl::stop_asking(std::size_t shard) {
    if (std::exchange(shards_[shard].is_asked_for, false)) --asked_for_;
}

// --- being asked

void Shards::Impl::on_ask(const Delivery& ask) {
    if (ask.manifest() == poll_manifest) {
        note_members(node_.snapshot());
        if (has_older_member_) look_later(soon_, {});
        static_cast<void>(ask.reply(poll_manifest, payload_of(holds_outside_group() ? "some" : holds_none)));
        return;
    }
    const auto shard = decimal_in(ask.text());
    if (ask.from() == nullptr || !shard || *shard >= count()) return ask.fail("there is no such shard");
    const bool was_asking = mode_ == Mode::Asking;
    use_asks();
    auto& askers = shards_[*shard].askers;
    std::erase_if(askers, [&](const Asker& asker) { return asker.node == *ask.from(); });
    if (askers.size() == shard_askers_max) askers.erase(askers.begin()); // it asks again
    askers.push_back({*ask.from(), ask.sender()});
    reply_to_askers(*shard);
    if (!was_asking || !askers.empty()) look_later(soon_, {});
    exit_if_done();
}

void Shards::Impl::reply_to_askers(std::size_t shard) {
    Shard& asked = shards_[shard];
    if (asked.askers.empty() || asked.is_asked_for || local_.runs(shard)) return;
    sharding::LocalShards::Copy& copy = local_.copy(shard);
    const std::string text = std::to_string(copy.version) + ' ' + copy.state;
    std::erase_if(asked.askers, [&](const Asker& asker) {
        // A node that is not known here would not be asked from here.
        if (!sorted_contains(others_, asker.node)) return false;
        use_asks();
        // A failure reaches the asker, which asks again.
        node_.async_reply(asker.answer_to, {.manifest = "shard", .payload = payload_of(text)},
                          shard_reply_timeout, [](const result<void>& /*sent*/) {});
        copy.is_owed = false;
        return true;
    });
}

void Shards::Impl::hand_over(UniqueFunction<void()>& done) {
    const std::scoped_lock lock{mutex_};
    if (has_stopped_) return;
    if (std::ranges::any_of(node_.snapshot().up_members(role_), &Member::is_voting)) exit_ = std::move(done);
    look();
}

void Shards::Impl::exit_if_done() {
    if (!exit_) return;
    for (std::size_t i = 0; i < count(); ++i)
        if (local_.copy(i).is_owed && (has_older_member_ || !shards_[i].is_assigned)) return;
    std::exchange(exit_, {})();
}

} // namespace muster
