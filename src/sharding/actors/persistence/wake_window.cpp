// SPDX-License-Identifier: Apache-2.0
#include "wake_window.hpp"

#include "sharding/actors/common/callback_asker.hpp"
#include "sharding/actors/common/records.hpp"
#include <algorithm>
#include <set>

namespace muster::sharding {
namespace {

constexpr std::chrono::seconds wake_timeout{10};
constexpr std::chrono::seconds host_stalled_after{1};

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

void WakeWindow::wake(std::vector<std::string> keys, WallTime due_by, Instant now) {
    payload_ = encode_record(Wake{due_by.ms});
    std::ranges::sort(keys);
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    for (const std::string& key : keys) {
        const NodeId host = host_of(shard_of_key(key, group_->options().count));
        HostWindow& window = hosts_[host];
        if (window.keys.empty()) window.progressed_at = now;
        if (const auto known = window.keys.find(key); known != window.keys.end()) {
            known->second = true;
        } else if (window.keys.size() < keys_max) {
            window.keys.emplace(key, false);
            send(host, key);
        } else {
            group_->node().count("sharding.reminders.postponed");
        }
    }
}

void WakeWindow::send(NodeId host, const std::string& key) {
    const auto done = [host, key](WakeWindow& self, const result<Answer>& reply) {
        self.on_reply(host, key, reply.has_value());
    };
    group_->router().ask(shard_of_key(key, group_->options().count), key,
                         {.manifest = wake_manifest, .payload = payload_of(payload_)}, wake_timeout,
                         node_loop_asker(group_->node(), weak_from_this(), done));
}

void WakeWindow::on_reply(NodeId host, const std::string& key, bool is_handled) {
    HostWindow& window = hosts_.at(host);
    window.has_progressed = window.has_progressed || is_handled;
    if (is_handled && std::exchange(window.keys.at(key), false)) return send(host, key);
    window.keys.erase(key);
    if (window.keys.empty())
        hosts_.erase(host);
    else if (window.keys.size() == keys_max / 2)
        on_room_();
}

} // namespace muster::sharding
