// SPDX-License-Identifier: Apache-2.0
#include "polls.hpp"

#include <algorithm>
#include <utility>

namespace muster::metadata {

void Polls::begin(Stamp own) {
    result_.reset();
    join({own, ++own_round_}, std::nullopt);
}

void Polls::join(const record::Poll& poll, const std::optional<UniqueAddress>& asker) {
    std::erase_if(latest_rounds_, [this](const auto& item) { return table_.member(item.first) == nullptr; });
    latest_rounds_[poll.stamp.owner] = poll.round;

    Round& round = open_[poll.stamp.owner] = Round{poll, asker, {}, 0};
    for (const UniqueAddress& neighbour : place_.neighbours) {
        if (neighbour == asker) continue;
        round.awaited.push_back(neighbour);
        sends_.push_back({neighbour, poll});
    }
}

void Polls::on_poll(const UniqueAddress& from, const record::Poll& poll) {
    const OwnerId owner = poll.stamp.owner;
    const auto latest = latest_rounds_.find(owner);
    const bool is_new = latest == latest_rounds_.end() || poll.round > latest->second;
    if (is_new && table_.member(owner) != nullptr) return join(poll, from);

    // While nodes disagree about the tree, a poll may arrive on two paths.
    const auto round = open_.find(owner);
    if (round == open_.end() || round->second.asker != from)
        sends_.push_back({from, record::PollReply{owner, poll.round, 0}});
}

void Polls::on_reply(const UniqueAddress& from, const record::PollReply& reply) {
    const auto found = open_.find(reply.owner);
    if (found == open_.end() || found->second.poll.round != reply.round) return;
    if (std::erase(found->second.awaited, from) != 0) found->second.members += reply.members;
}

bool Polls::try_reply(Round& round) {
    const Stamp& stamp = round.poll.stamp;
    if (table_.member(stamp.owner) == nullptr) return true;
    // A former neighbour may be dead. The count is then too low, and the owner polls again.
    std::erase_if(round.awaited, [this](const UniqueAddress& node) {
        return !std::ranges::binary_search(place_.neighbours, node);
    });
    if (!round.awaited.empty() || table_.version(stamp.owner) < stamp.version) return false;

    const auto members = std::min<std::uint64_t>(round.members + (place_.is_in_tree ? 1 : 0), UINT32_MAX);
    if (round.asker)
        sends_.push_back({*round.asker, record::PollReply{stamp.owner, round.poll.round,
                                                          static_cast<std::uint32_t>(members)}});
    else
        result_ = members;
    return true;
}

std::vector<Polls::Send> Polls::take_sends() {
    for (auto at = open_.begin(); at != open_.end();)
        at = try_reply(at->second) ? open_.erase(at) : std::next(at);
    return std::exchange(sends_, {});
}

std::optional<std::size_t> Polls::take_result() noexcept { return std::exchange(result_, std::nullopt); }

} // namespace muster::metadata
