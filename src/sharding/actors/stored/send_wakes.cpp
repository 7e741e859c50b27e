// SPDX-License-Identifier: Apache-2.0
#include "send_wakes.hpp"

#include "sharding/actors/common/back_off.hpp"
#include "sharding/actors/sending/actor_sender.hpp"
#include "stored_row.hpp"

namespace muster::sharding {
namespace {

/// Further recipients are left to the poller.
constexpr std::size_t outboxes_max = 16'384;
constexpr std::chrono::seconds send_wake_timeout{5};
/// A sender's pause begins at this many unhandled sends to a key, and doubles with each further such number.
constexpr std::size_t sends_per_doubling = 4096;
constexpr BackOff sender_back_off{std::chrono::milliseconds{10}, std::chrono::seconds{5}};

} // namespace

const std::string& SendWakes::Recipient::type() const noexcept { return way->group().options().name; }

SendWakes::~SendWakes() {
    for (const auto& [recipient, outbox] : outboxes_) waiting_sends_.remove(outbox.rows);
}

void SendWakes::add(std::string_view sender, std::span<const Send> sends) {
    if (context_.is_halted) return;
    std::vector<Outboxes::iterator> fresh;
    for (const auto& [recipient, record] : sends) {
        if (outboxes_.size() >= outboxes_max && !outboxes_.contains(recipient)) {
            context_.node.count("sharding.sends.left_to_poll");
            continue;
        }
        const auto [outbox, is_new] = outboxes_.try_emplace(recipient);
        outbox->second.sends += weight_of(record);
        ++outbox->second.rows;
        waiting_sends_.add(1);
        outbox->second.senders.emplace(sender);
        std::optional<Alarm>& retry = outbox->second.retry;
        if (is_new || (retry && retry->is_set())) fresh.push_back(outbox);
        retry.reset();
    }
    for (const auto outbox : fresh) wake(outbox);
}

Duration SendWakes::pause_for(const Recipient& recipient) const {
    const auto outbox = outboxes_.find(recipient);
    if (outbox == outboxes_.end())
        return outboxes_.size() >= outboxes_max ? sender_back_off.after(4) : Duration{};
    const std::size_t doublings = outbox->second.sends / sends_per_doubling;
    return doublings == 0 ? Duration{} : sender_back_off.after(doublings - 1);
}

void SendWakes::wake(Outboxes::iterator outbox) {
    auto done = [this, outbox, covered = outbox->second.sends, rows = outbox->second.rows,
                 senders = std::exchange(outbox->second.senders, {})](const result<Answer>& answer) {
        if (!answer) return wake_later(outbox);
        pause_senders(senders, answer->payload.text());
        outbox->second.failures = 0;
        outbox->second.sends -= covered;
        outbox->second.rows -= rows;
        waiting_sends_.remove(rows);
        if (outbox->second.sends > 0) return wake(outbox);
        outboxes_.erase(outbox);
    };
    static const std::string payload = encode_record(Wake{});
    ShardGroup::Impl& group = outbox->first.way->group();
    const std::string& key = outbox->first.key;
    group.router().ask(shard_of_key(key, group.options().count), key,
                       {.manifest = wake_manifest, .payload = payload_of(payload)}, send_wake_timeout,
                       loop_.asker(std::move(done)));
}

/// The recipient has stopped or moved in mid-pass, is slow, or cannot start.
void SendWakes::wake_later(Outboxes::iterator outbox) {
    if (context_.is_halted || outbox->first.way->is_stopped()) {
        waiting_sends_.remove(outbox->second.rows);
        return static_cast<void>(outboxes_.erase(outbox));
    }
    Alarm& retry = outbox->second.retry.emplace([this, outbox] { wake(outbox); });
    loop_.set(retry, loop_.now() + sender_back_off.after(outbox->second.failures++));
}

void SendWakes::pause_senders(const std::set<std::string, std::less<>>& senders,
                              std::string_view reply) const {
    if (reply.empty()) return;
    const auto pauses = decode_record<WakeReply>(reply);
    if (!pauses) return;
    const ActorOptions& options = context_.options;
    for (const std::string& key : senders) {
        const auto pause = pauses->pause_ms.find(sender_name(options.name, key));
        if (pause != pauses->pause_ms.end()) pause_sender_(key, std::chrono::milliseconds{pause->second});
    }
}

} // namespace muster::sharding
