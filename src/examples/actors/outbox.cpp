// SPDX-License-Identifier: Apache-2.0
#include "outbox.hpp"

#include <muster/node/services.hpp>

namespace actors {
namespace {

constexpr std::chrono::milliseconds retry_delay{50};

} // namespace

void Outbox::send(const ActorAddress& to, Message message, bool is_response) {
    Entry entry{to, std::move(message), is_response};
    if (!queues_.contains(to) && try_send(entry)) return;
    queues_[to].push_back(std::move(entry));
    ++waiting_;
    if (is_response) ++waiting_responses_;
}

void Outbox::resume(const ActorAddress& to) {
    for (std::deque<Entry>& queue = queues_.at(to); !queue.empty(); queue.pop_front()) {
        if (!try_send(queue.front())) return;
        --waiting_;
        if (queue.front().is_response) --waiting_responses_;
    }
    queues_.erase(to);
}

bool Outbox::try_send(const Entry& entry) {
    const muster::Tell tell{.target_path = entry.to.path(),
                            .manifest = entry.message.type,
                            .payload = muster::payload_of(entry.message.body),
                            .sender_path = entry.message.sender.text()};
    const muster::TellResult told = node_.tell(entry.to, tell);
    if (told == muster::TellResult::Full) {
        const auto retry = [this, post = post_, to = entry.to] { post([this, to] { resume(to); }); };
        const muster::TellRoute route = node_.route(entry.to.node());
        if (!route.when_room(tell, retry)) node_.call_after(retry_delay, retry).detach();
        return false;
    }
    if (told != muster::TellResult::Queued) muster::NodeServices{node_}.count("actors.dropped.unsent");
    return true;
}

} // namespace actors
