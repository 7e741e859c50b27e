// SPDX-License-Identifier: Apache-2.0
#include "waiting_copies.hpp"

#include "base/ensure.hpp"
#include "wire/tell_bytes.hpp"
#include <queue>
#include <utility>

namespace muster::topics {
namespace {

constexpr std::size_t kept_overhead_bytes = 512;

} // namespace

std::size_t KeptMessage::bytes_of(std::string_view topic, const Tell& message) noexcept {
    return kept_overhead_bytes + topic.size() + content_bytes(message) - message.target_path.size();
}

KeptMessage KeptMessage::of(std::string_view topic, const Tell& message, FilterKeys filters) {
    Tell named = message;
    named.target_path = topic;
    const KeptTell borrowed{named};
    return {std::make_shared<const KeptTell>(borrowed), key_of(topic), bytes_of(topic, message),
            std::move(filters)};
}

bool WaitingCopies::has_room(TopicKey topic, bool is_held) const noexcept {
    const std::size_t own = bytes_.of(topic);
    const std::size_t total = bytes_.total();
    if (has_share(own, total, bytes_max)) return true;
    if (own == 0 && total < bytes_max + reserve_bytes) return true;
    return !is_held && own < reserve_bytes && has_share(own, total, bytes_max + 2 * reserve_bytes);
}

const Copy* WaitingCopies::oldest(TopicKey topic) const noexcept {
    const auto found = queues_.find(topic);
    return found == queues_.end() ? nullptr : &found->second.front().copy;
}

void WaitingCopies::push(Copy copy) {
    const TopicKey topic = copy.message.key;
    bytes_.add(topic, copy.message.bytes);
    if (copy.is_committed) committed_bytes_.add(copy.party, copy.message.bytes);
    if (!copy.publication) ++owed_;
    queues_[topic].push_back({++last_number_, std::move(copy)});
}

void WaitingCopies::discharge(const Copy& copy) noexcept {
    bytes_.remove(copy.message.key, copy.message.bytes);
    if (copy.is_committed) committed_bytes_.remove(copy.party, copy.message.bytes);
    if (!copy.publication) --owed_;
}

Copy WaitingCopies::pop(TopicKey topic) {
    const auto found = queues_.find(topic);
    MUSTER_ENSURE(found != queues_.end() && !found->second.empty(), "the topic has a waiting copy");
    Copy copy = std::move(found->second.front().copy);
    found->second.pop_front();
    if (found->second.empty()) queues_.erase(found);
    discharge(copy);
    return copy;
}

void WaitingCopies::release(const std::function<bool(const Copy&)>& take) {
    using Front = std::pair<std::uint64_t, TopicKey>;
    std::priority_queue<Front, std::vector<Front>, std::greater<>> fronts;
    for (const auto& [topic, queue] : queues_) fronts.emplace(queue.front().number, topic);

    while (!fronts.empty()) {
        const TopicKey topic = fronts.top().second;
        fronts.pop();
        if (!take(queues_.at(topic).front().copy)) continue;
        pop(topic);
        if (contains(topic)) fronts.emplace(queues_.at(topic).front().number, topic);
    }
}

std::vector<Copy> WaitingCopies::take_if(const std::function<bool(const Copy&)>& is_taken) {
    std::vector<Copy> taken;
    for (auto& [topic, queue] : queues_)
        for (auto at = queue.begin(); at != queue.end();) {
            if (!is_taken(at->copy)) {
                ++at;
                continue;
            }
            discharge(at->copy);
            taken.push_back(std::move(at->copy));
            at = queue.erase(at);
        }
    std::erase_if(queues_, [](const auto& one) { return one.second.empty(); });
    return taken;
}

} // namespace muster::topics
