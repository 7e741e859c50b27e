// SPDX-License-Identifier: Apache-2.0
#include "wake_window.hpp"

#include "entities/runtime/common/callback_asker.hpp"
#include "entities/runtime/common/records.hpp"
#include "entities/store/row_names.hpp"
#include <algorithm>
#include <set>

namespace muster::sharding {
namespace {

constexpr std::chrono::seconds wake_timeout{10};
constexpr std::chrono::seconds host_stalled_after{1};
/// About 90 KB.
constexpr std::size_t senders_per_wake_max = 4096;
/// That wait for a Wake, in about 6 MB. Beyond it a key gets one, and the store offers the others again.
constexpr std::size_t offered_senders_max = 65'536;

} // namespace

NodeId WakeWindow::host_of(std::size_t shard) const {
    const auto owner = group_->core()->owner(static_cast<Shard>(shard));
    return owner ? id_of(*owner) : NodeId::None;
}

std::size_t WakeWindow::room(Instant now) {
    std::size_t of_all = keys_max;
    std::size_t of_working = keys_max;
    std::set<NodeId> stalled;
    for (auto& [host, window] : hosts_) {
        if (std::exchange(window.has_progressed, false)) window.progressed_at = now;
        const std::size_t left = keys_max - window.keys.size();
        of_all = std::min(of_all, left);
        if (now < window.progressed_at + host_stalled_after)
            of_working = std::min(of_working, left);
        else
            stalled.insert(host);
    }
    for (std::size_t shard = 0; of_all != of_working && shard < group_->options().count; ++shard)
        if (!stalled.contains(host_of(shard))) return of_working;
    return of_all;
}

void WakeWindow::wake(std::vector<DueRowName> rows, WallTime due_by, Instant now) {
    due_by_ = due_by;
    std::ranges::stable_sort(rows, {}, &DueRowName::key);
    for (auto first = rows.begin(); first != rows.end();) {
        const std::string& key = first->key;
        const auto last = std::find_if(first, rows.end(), [&key](const auto& row) { return row.key != key; });
        const std::span<const DueRowName> own{std::exchange(first, last), last};
        const NodeId host = host_of(shard_of_key(key, group_->options().count));
        HostWindow& window = hosts_[host];
        if (window.keys.empty()) window.progressed_at = now;
        if (window.keys.size() >= keys_max && !window.keys.contains(key)) {
            group_->node().count("sharding.reminders.postponed");
            continue;
        }
        const auto [offers, is_new] = window.keys.try_emplace(key);
        note(offers->second, own);
        if (is_new) send(host, key, offers->second);
    }
}

void WakeWindow::note(Offers& offers, std::span<const DueRowName> rows) {
    offers.has_any = true;
    for (const DueRowName& row : rows) {
        if (!store::is_send_name(row.name)) continue;
        if (senders_ >= offered_senders_max && !offers.senders.empty())
            group_->node().count("sharding.reminders.postponed");
        else if (offers.senders.emplace(store::sender_of(row.name)).second)
            ++senders_;
    }
}

void WakeWindow::send(NodeId host, const std::string& key, Offers& offers) {
    std::vector<std::string> senders;
    while (!offers.senders.empty() && senders.size() < senders_per_wake_max)
        senders.push_back(std::move(offers.senders.extract(offers.senders.begin()).value()));
    senders_ -= senders.size();
    offers.has_any = !offers.senders.empty();
    const Wake wake{.now_ms = due_by_.ms, .due_senders = std::move(senders)};

    const std::string payload = encode_record(wake);
    const auto done = [host, key](WakeWindow& self, const result<Answer>& reply) {
        self.on_reply(host, key, reply.has_value());
    };
    group_->router().ask(shard_of_key(key, group_->options().count), key,
                         {.manifest = wake_manifest, .payload = payload_of(payload)}, wake_timeout,
                         node_loop_asker(group_->node(), weak_from_this(), done));
}

void WakeWindow::on_reply(NodeId host, const std::string& key, bool is_handled) {
    HostWindow& window = hosts_.at(host);
    window.has_progressed = window.has_progressed || is_handled;
    Offers& offers = window.keys.at(key);
    if (is_handled && offers.has_any) return send(host, key, offers);
    senders_ -= offers.senders.size();
    window.keys.erase(key);
    if (window.keys.empty())
        hosts_.erase(host);
    else if (window.keys.size() == keys_max / 2)
        on_room_();
}

} // namespace muster::sharding
