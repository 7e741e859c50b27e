// SPDX-License-Identifier: Apache-2.0
#include "send_wakes.hpp"

#include "row_names.hpp"
#include "sharding/actors/actor_host.hpp"
#include "sharding/actors/persistence/row.hpp"
#include "sharding/actors/sending/actor_sender.hpp"

namespace muster::sharding {
namespace {

/// Further recipients are left to the poller.
constexpr std::size_t piles_max = 16'384;
constexpr std::chrono::seconds send_wake_timeout{5};
/// A sender's pause begins at this many unhandled sends to a key, and doubles with each further such number.
constexpr std::size_t sends_per_doubling = 4096;
constexpr BackOff sender_back_off{std::chrono::milliseconds{10}, std::chrono::seconds{5}};

} // namespace

const std::string& SendWakes::Recipient::type() const noexcept { return way->group().options().name; }

SendWakes::~SendWakes() {
    for (const auto& [recipient, pile] : piles_) host_.meter().activity.sends.remove(pile.rows);
}

void SendWakes::add(std::string_view sender, std::span<const std::pair<Recipient, std::string>> sends) {
    if (host_.context().is_halted) return;
    std::vector<Piles::iterator> fresh;
    for (const auto& [recipient, record] : sends) {
        if (piles_.size() >= piles_max && !piles_.contains(recipient)) {
            host_.context().node.count("sharding.sends.left_to_poll");
            continue;
        }
        const auto [pile, is_new] = piles_.try_emplace(recipient);
        pile->second.sends += weight_of(record);
        ++pile->second.rows;
        host_.meter().activity.sends.add(1);
        pile->second.senders.emplace(sender);
        std::optional<Alarm>& retry = pile->second.retry;
        if (is_new || (retry && retry->is_set())) fresh.push_back(pile);
        retry.reset();
    }
    for (const auto pile : fresh) wake(pile);
}

Duration SendWakes::pause_for(const Recipient& recipient) const {
    const auto pile = piles_.find(recipient);
    if (pile == piles_.end()) return piles_.size() >= piles_max ? sender_back_off.after(4) : Duration{};
    const std::size_t doublings = pile->second.sends / sends_per_doubling;
    return doublings == 0 ? Duration{} : sender_back_off.after(doublings - 1);
}

void SendWakes::wake(Piles::iterator pile) {
    auto done = [this, pile, covered = pile->second.sends, rows = pile->second.rows,
                 senders = std::exchange(pile->second.senders, {})](const result<Answer>& answer) {
        if (!answer) return wake_later(pile);
        pause_senders(senders, answer->payload.text());
        pile->second.failures = 0;
        pile->second.sends -= covered;
        pile->second.rows -= rows;
        host_.meter().activity.sends.remove(rows);
        if (pile->second.sends > 0) return wake(pile);
        piles_.erase(pile);
    };
    static const std::string payload = encode_record(Wake{});
    ShardGroup::Impl& group = pile->first.way->group();
    const std::string& key = pile->first.key;
    group.router().ask(shard_of_key(key, group.options().count), key,
                       {.manifest = wake_manifest, .payload = payload_of(payload)}, send_wake_timeout,
                       host_.loop().asker(std::move(done)));
}

/// The recipient has stopped or moved in mid-pass, is slow, or cannot start.
void SendWakes::wake_later(Piles::iterator pile) {
    if (host_.context().is_halted || pile->first.way->is_stopped()) {
        host_.meter().activity.sends.remove(pile->second.rows);
        return static_cast<void>(piles_.erase(pile));
    }
    Alarm& retry = pile->second.retry.emplace([this, pile] { wake(pile); });
    host_.loop().set(retry, host_.loop().now() + sender_back_off.after(pile->second.failures++));
}

void SendWakes::pause_senders(const std::set<std::string, std::less<>>& senders,
                              std::string_view reply) const {
    if (reply.empty()) return;
    const auto pauses = decode_record<WakeReply>(reply);
    if (!pauses) return;
    const ActorOptions& options = host_.context().options;
    for (const std::string& key : senders) {
        const Cell* const cell = host_.find(static_cast<Shard>(shard_of_key(key, options.count)), key);
        const auto pause = pauses->pause_ms.find(sender_name(options.name, key));
        if (cell && cell->commits() && pause != pauses->pause_ms.end())
            cell->commits()->pause(std::chrono::milliseconds{pause->second});
    }
}

} // namespace muster::sharding
