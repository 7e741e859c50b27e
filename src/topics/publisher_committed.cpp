// SPDX-License-Identifier: Apache-2.0
/// The publications of entities. A copy goes out at once if publish() would send it, and otherwise waits for
/// its node alone.
///
/// A worker gathers its tells, so a copy keeps its order only if it is sent from the loop of its entity.
/// Every copy that has room therefore passes through that loop's list of *ready* copies, whether it has
/// waited or not.
#include "paths.hpp"
#include "publisher.hpp"
#include <muster/net/runtime.hpp>
#include <string>
#include <utility>
#include <vector>

namespace muster::topics {

void Publisher::publish_committed(const KeptMessage& message, std::span<const UniqueAddress> nodes) {
    services_.with_runtime([this](net::Runtime&) { published_->add(); });
    const std::size_t loop = services_.current_loop();
    const Cost cost = cost_of(message.topic(), message.tell->view());
    std::unique_lock lock{mutex_};
    for (const UniqueAddress& node : nodes) {
        Peer& peer = peer_of(node);
        const std::shared_ptr<WaitingCopies> waiting = peer.waiting.lock();
        const bool is_in_line = peer.is_replaying || (waiting && waiting->contains(message.key));
        if (!is_in_line && may_publish(peer, message.keys())) {
            charge(peer, message.keys(), cost);
            schedule_mark(node, peer);
            ready_[loop].push_back({message, node, peer.miss_warning});
            continue;
        }
        if (!waiting) continue; // the node has ended

        const TopicKey party = peer.window.party_of(message.keys());
        const bool has_room = waiting->has_room_for_committed(party);
        note_full(node, message.topic(), message.filters, !has_room);
        if (has_room) {
            ++held_;
            waiting->push({.message = message, .loop = loop, .is_committed = true, .party = party});
            if (peer.window.room_for(message.keys()) != Window::Room::Held) peer.waits_for_window = true;
        } else {
            outcomes_.skip(nullptr);
            outcomes_.warn_of_miss(
                {message, node, peer.miss_warning},
                "64 MiB of publications wait for that node, which is behind or out of reach");
        }
    }
    lock.unlock();
    send_ready(loop);
}

std::uint64_t Publisher::held() {
    const std::scoped_lock lock{mutex_};
    return held_;
}

void Publisher::release_committed(const Copy& copy, const UniqueAddress& node, const Peer& peer) {
    std::vector<ReadyCopy>& ready = ready_[copy.loop];
    ready.push_back({copy.message, node, peer.miss_warning});
    // The copies of the node's own loop must be ahead of the next mark, and of what async_publish releases.
    if (copy.loop == 0) {
        for (const ReadyCopy& one : std::exchange(ready, {})) send_committed(one);
    } else if (ready.size() == 1) {
        messenger_.post(copy.loop, [weak = weak_from_this(), loop = copy.loop] {
            if (const auto self = weak.lock()) self->send_ready(loop);
        });
    }
}

void Publisher::send_ready(std::size_t loop) {
    std::unique_lock lock{mutex_};
    const std::vector<ReadyCopy> ready = std::exchange(ready_[loop], {});
    lock.unlock();
    for (const ReadyCopy& copy : ready) send_committed(copy);
}

void Publisher::send_committed(const ReadyCopy& copy) const {
    TopicTell tell{copy.message.topic(), copy.message.tell->view()};
    messenger_.tell_when_room(
        copy.node.address(), tell.to(copy.node.uid()), [outcomes = outcomes_, copy](result<void> told) {
            const result<void> outcome = outcomes.settle_sent(nullptr, copy.node.address(), std::move(told));
            if (!outcome) outcomes.warn_of_miss(copy, outcome.error().message());
        });
}

void Publisher::Outcomes::warn_of_miss(const ReadyCopy& copy, std::string advice) const {
    node.with_runtime([&](net::Runtime& runtime) {
        if (!copy.miss_warning->is_due(runtime.monotonic_now())) return;
        LogFields fields{{"topic", std::string{copy.message.topic()}},
                         {"node", copy.node.address().to_string()},
                         {"advice", std::move(advice)}};
        runtime.post([&runtime, fields = std::move(fields)]() mutable {
            runtime.log().warning("sharding.topics.publication_dropped", {}, std::move(fields));
        });
    });
}

} // namespace muster::topics
