// SPDX-License-Identifier: Apache-2.0
#include "send_wakes.hpp"

#include "entities/runtime/common/back_off.hpp"
#include "entities/runtime/sending/actor_sender.hpp"
#include "entities/runtime/store_access/storage.hpp"
#include "entities/store/row_names.hpp"

namespace muster::sharding {
namespace {

/// Further recipients are left to the poller.
constexpr std::size_t outboxes_max = 16'384;
/// While that many Wakes are under way, the cluster falls behind as a whole.
constexpr std::chrono::milliseconds full_outboxes_pause{160};
constexpr std::chrono::seconds send_wake_timeout{5};
/// A recipient that has moved or stopped is reached again at once. One that cannot start is left in peace.
constexpr BackOff wake_back_off{std::chrono::milliseconds{10}, reminder_back_off.longest};
/// Of one Wake, which stays an ordinary message. For more than this, a read costs little beside the turns.
constexpr std::size_t wake_carried_bytes_max = std::size_t{128} << 10;
constexpr std::size_t loop_carried_bytes_max = std::size_t{16} << 20;
/// Of one Wake. The sends of further senders are announced as those of the last one.
constexpr std::size_t wake_senders_max = 256;

std::size_t bytes_of(const CarriedSend& row) noexcept { return row.name.size() + row.record.size(); }

void announce(Wake& wake, std::string_view sender, SendLoad sends) {
    auto known = std::ranges::find(wake.announced, sender, &AnnouncedSends::sender);
    if (known == wake.announced.end()) {
        if (wake.announced.size() < wake_senders_max) wake.announced.push_back({std::string{sender}});
        known = std::prev(wake.announced.end());
    }
    known->count += sends.count;
    known->bytes += sends.bytes;
}

/// The recipient will read its sends.
void announce_carried(Wake& wake) {
    for (const CarriedSend& row : std::exchange(wake.carried, {}))
        announce(wake, store::sender_of(row.name), {1, row.record.size()});
}

} // namespace

const std::string& SendWakes::Recipient::type() const noexcept { return way->group().options().name; }

SendWakes::~SendWakes() {
    for (const auto& [recipient, outbox] : outboxes_) waiting_sends_.remove(outbox.unconfirmed.count);
}

void SendWakes::add(std::vector<Send> sends) {
    if (context_.is_halted) return;
    std::vector<Outboxes::iterator> idle;
    for (auto& [recipient, row] : sends) {
        if (outboxes_.size() >= outboxes_max && !outboxes_.contains(recipient)) {
            context_.node.count("sharding.sends.left_to_poll");
            log_slowed(recipient);
            continue;
        }
        const auto [outbox, is_new] = outboxes_.try_emplace(std::move(recipient));
        add(outbox->second, std::move(row));
        std::optional<Alarm>& retry = outbox->second.retry;
        if (is_new || (retry && retry->is_set())) idle.push_back(outbox);
        retry.reset();
    }
    for (const auto outbox : idle) wake(outbox);
}

void SendWakes::add(Outbox& outbox, CarriedSend row) {
    outbox.unconfirmed += {1, row.record.size()};
    waiting_sends_.add(1);
    const std::size_t bytes = bytes_of(row);
    outbox.next.carried.push_back(std::move(row));
    if (outbox.next.announced.empty() && outbox.carried_bytes + bytes <= wake_carried_bytes_max &&
        carried_bytes_ + bytes <= loop_carried_bytes_max) {
        outbox.carried_bytes += bytes;
        carried_bytes_ += bytes;
        return;
    }
    announce_carried(outbox.next);
    carried_bytes_ -= std::exchange(outbox.carried_bytes, 0);
}

void SendWakes::wake(Outboxes::iterator outbox) {
    const Wake next = std::exchange(outbox->second.next, {});
    carried_bytes_ -= std::exchange(outbox->second.carried_bytes, 0);
    std::string sender{next.carried.empty() ? next.announced.front().sender
                                            : store::sender_of(next.carried.front().name)};
    auto done = [this, outbox, covered = outbox->second.unconfirmed,
                 sender = std::move(sender)](const result<Answer>& answer) mutable {
        if (!answer) return on_failed(outbox, std::move(sender));
        on_confirmed(outbox, covered, answer->payload.text());
    };
    const std::string payload = encode_record(next);
    ShardGroup::Impl& group = outbox->first.way->group();
    const std::string& key = outbox->first.key;
    group.router().ask(shard_of_key(key, group.options().count), key,
                       {.manifest = wake_manifest, .payload = payload_of(payload)}, send_wake_timeout,
                       loop_.asker(std::move(done)));
}

void SendWakes::on_confirmed(Outboxes::iterator outbox, SendLoad covered, std::string_view reply) {
    const auto pause = reply.empty() ? WakeReply{} : decode_record<WakeReply>(reply);
    const std::int64_t pause_ms = pause ? pause->pause_ms : 0;
    slow_down(outbox->first, std::min(std::chrono::milliseconds{pause_ms}, sender_back_off.longest));
    outbox->second.failures = 0;
    outbox->second.unconfirmed -= covered;
    waiting_sends_.remove(covered.count);
    if (outbox->second.next.is_from_sender()) return wake(outbox);
    remove(outbox);
}

/// The recipient has stopped or moved, has no host, or cannot start.
void SendWakes::on_failed(Outboxes::iterator outbox, std::string sender) {
    if (context_.is_halted || outbox->first.way->is_stopped()) return remove(outbox);
    // Recipients that fail must not crowd out the others.
    if (outboxes_.size() > outboxes_max / 2) {
        context_.node.count("sharding.sends.left_to_poll", outbox->second.unconfirmed.count);
        return remove(outbox);
    }
    slow_down(outbox->first, pause_behind_failure(outbox->second.unconfirmed));
    // The next Wake makes it read. It does not announce these sends again, since they have waited behind a
    // failure.
    announce_carried(outbox->second.next);
    announce(outbox->second.next, sender, {});
    carried_bytes_ -= std::exchange(outbox->second.carried_bytes, 0);
    Alarm& retry = outbox->second.retry.emplace([this, outbox] { wake(outbox); });
    loop_.set(retry, loop_.now() + wake_back_off.after(outbox->second.failures++));
}

void SendWakes::remove(Outboxes::iterator outbox) {
    waiting_sends_.remove(outbox->second.unconfirmed.count);
    carried_bytes_ -= outbox->second.carried_bytes;
    outboxes_.erase(outbox);
}

// --- slowing the senders

void SendWakes::log_slowed(const Recipient& recipient) const {
    context_.node.count("sharding.sends.slowed");
    context_.node.log(
        LogLevel::Warning, "sharding.sends.slowed",
        {{"name", context_.options.name}, {"recipient", recipient.type()}, {"key", recipient.key}});
}

void SendWakes::slow_down(const Recipient& recipient, std::chrono::milliseconds pause) {
    if (pause.count() <= 0) return static_cast<void>(slowed_.erase(recipient));
    const Instant now = loop_.now();
    if (slowed_.size() >= outboxes_max)
        std::erase_if(slowed_, [now](const auto& slowed) { return slowed.second.until <= now; });
    if (slowed_.size() >= outboxes_max) return;
    Slowed& slowed = slowed_[recipient];
    if (slowed.until <= now) log_slowed(recipient);
    // It lasts until the reply to the Wake of the next send after the pause.
    slowed = {pause, now + 2 * pause + send_wake_timeout};
}

Duration SendWakes::pause_for(const Recipient& recipient) const {
    if (const auto slowed = slowed_.find(recipient);
        slowed != slowed_.end() && slowed->second.until > loop_.now())
        return slowed->second.pause;
    return outboxes_.size() >= outboxes_max && !outboxes_.contains(recipient) ? full_outboxes_pause
                                                                              : Duration{};
}

} // namespace muster::sharding
