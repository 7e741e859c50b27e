// SPDX-License-Identifier: Apache-2.0
// An application's tells: numbered by their sender, checked where they arrive.
#include "state.hpp"
#include "transport/teller.hpp"
#include <algorithm>
#include <array>
#include <cstring>
#include <fmt/format.h>

namespace muster::sim {

using namespace std::chrono_literals;

namespace {

constexpr std::string_view workload_manifest = "sim-numbered";

/// What a tell's payload begins with; the rest is filled with bytes that follow from `number`.
struct Head {
    std::uint64_t from;
    std::uint64_t to;
    std::int64_t uid;
    std::uint64_t number;
    std::int64_t sent_ns;
    std::uint64_t links_ended; ///< of the sender's, until then
};
static_assert(sizeof(Head) <= 64);

std::string path_of(std::uint64_t number) { return fmt::format("/user/workload/{}", number % recipients); }

std::byte filling(std::uint64_t number, std::size_t at) {
    return static_cast<std::byte>((number * 0x9e3779b97f4a7c15ULL >> 32U) + at);
}

/// In one of the ways of an application or a worker, as the number has it.
TellResult tell_in_turn(const ClusterDaemonHandle& daemon, const Address& to, const Tell& tell,
                        std::uint64_t number) {
    switch (number % 4) {
    case 0: return daemon.route(to).tell_batch({&tell, 1}).last;
    case 1:
    case 2: return teller_for(daemon.route(to))->tell(tell); // it leaves with its Teller
    default: return daemon.tell(to, tell);
    }
}

class Sink final : public RemoteMessageSink, public std::enable_shared_from_this<Sink> {
public:
    Sink(CheckerState& state, std::size_t node) : state_(state), node_(node) {}
    void deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                 std::optional<std::string_view>) override {
        if (manifest == workload_manifest) state_.delivered(node_, target_path, payload);
        if (state_.kept_for_max > Duration{}) keep(payload);
    }

private:
    /// For a time that follows from the number of tells, so that every run is the same.
    void keep(const Slice& payload) {
        const std::uint64_t number = ++kept_ever_;
        kept_.emplace(number, payload);
        state_.world.after(state_.kept_for_max * static_cast<std::int64_t>(number % 8) / 8,
                           [weak = weak_from_this(), number] {
                               if (const auto sink = weak.lock()) sink->kept_.erase(number);
                           });
    }

    CheckerState& state_;
    std::size_t node_;
    std::uint64_t kept_ever_ = 0;
    std::map<std::uint64_t, Slice> kept_;
};

} // namespace

std::shared_ptr<RemoteMessageSink> Checker::make_sink(std::size_t node) {
    return std::make_shared<Sink>(*state_, node);
}

std::uint64_t Checker::tells_delivered() const noexcept { return state_->tells; }

void Checker::slow_sinks(Duration longest) { state_->kept_for_max = longest; }

TellResult Checker::tell(std::size_t from, std::size_t to, std::size_t bytes) {
    State& s = *state_;
    auto& sender = s.world[from];
    Viewer& v = s.viewer(from);
    TellStream& stream = s.streams[{v.self, to}];
    const Head head{from,
                    to,
                    v.self.uid().value,
                    stream.sent + 1,
                    s.world.now().time_since_epoch().count(),
                    s.links_ended(from)};
    std::vector<std::byte> payload(std::max(bytes, sizeof(Head)));
    std::memcpy(payload.data(), &head, sizeof(head));
    for (std::size_t i = sizeof(head); i < payload.size(); ++i) payload[i] = filling(head.number, i);
    const std::string path = path_of(head.number);
    const Tell tell{path, workload_manifest, payload, {}};
    const TellResult answer = tell_in_turn(sender.daemon(), s.world[to].address, tell, head.number);
    v.told.insert(to);
    if (answer != TellResult::Queued) return answer;
    ++stream.sent;
    ++v.tells_accepted;
    if (s.sessions) s.sessions->accepted(from, to, head.number);
    v.tell_bytes_min = std::min(v.tell_bytes_min, payload.size());
    v.tell_bytes_max = std::max(v.tell_bytes_max, payload.size());
    return answer;
}

void CheckerState::delivered(std::size_t node, std::string_view target_path, const Slice& payload) {
    ++tells;
    ++checks;
    if (is_corrupted) return;
    Head head{};
    if (payload.size() >= sizeof(head)) std::memcpy(&head, payload.data(), sizeof(head));
    const auto bytes = payload.bytes();
    for (std::size_t i = sizeof(head); i < bytes.size(); ++i)
        if (bytes[i] != filling(head.number, i))
            return note("tell-changed", fmt::format("byte {} of a tell to node {} is corrupted", i, node));
    if (head.from >= viewers.size())
        return note("tell-changed", fmt::format("a tell to node {} has no sender", node));
    if (head.to != node)
        return note("tell-wrong-node",
                    fmt::format("a tell from node {} to node {} reached node {}", head.from, head.to, node));
    if (target_path != path_of(head.number))
        return note("tell-wrong-recipient",
                    fmt::format("tell {} from node {} reached the wrong path {} at node {}", head.number,
                                head.from, target_path, node));
    const UniqueAddress sender(world[head.from].address, Uid{head.uid});
    const auto at = streams.find({sender, node});
    if (at == streams.end() || head.number > at->second.sent)
        return note("tell-changed",
                    fmt::format("{} never sent tell {} to node {}", sender.to_string(), head.number, node));
    TellStream& stream = at->second;
    std::uint64_t& delivered = stream.delivered[head.number % recipients];
    if (head.number <= delivered)
        return note(head.number == delivered ? "tell-twice" : "tell-order",
                    fmt::format("tell {} from {} reached node {} after tell {}", head.number,
                                sender.to_string(), node, delivered));
    const Incarnation* former = stream.receiver ? incarnation(*stream.receiver) : nullptr;
    const bool was_alive =
        former && former->ended && former->crashed && Instant(Duration(head.sent_ns)) < *former->ended;
    if (was_alive) check_incarnation(node, stream, sender, head.number, head.links_ended);
    check_quarantine(node, sender);
    if (sessions) sessions->delivered(sender, node, head.number, (head.number - delivered - 1) / recipients);
    delivered = head.number;
    stream.receiver = viewer(node).self;
    stream.links_ended = head.links_ended;
}

/// How many connections of this node have ended: while that is unchanged, each association leads to the same
/// incarnation.
std::uint64_t CheckerState::links_ended(std::size_t node) {
    const Metrics& metrics = world[node].runtime->metrics();
    const std::int64_t open =
        metrics.value("transport.links.outbound") + metrics.value("transport.links.inbound");
    return static_cast<std::uint64_t>(metrics.value("transport.handshakes.done") - open);
}

/// A tell that was accepted while the link led to one incarnation is for that one (protocol.md §19, 6). The
/// link certainly did when an earlier tell arrived there, no link of the sender has ended between the two,
/// and the receiver was killed later.
void CheckerState::check_incarnation(std::size_t node, const TellStream& stream, const UniqueAddress& sender,
                                     std::uint64_t number, std::uint64_t ended) {
    const UniqueAddress& here = viewer(node).self;
    if (*stream.receiver == here || ended != stream.links_ended) return;
    note("tell-wrong-incarnation",
         fmt::format("tell {} from {} was accepted for {} but reached {}", number, sender.to_string(),
                     stream.receiver->to_string(), here.to_string()));
}

void CheckerState::check_quarantine(std::size_t node, const UniqueAddress& sender) {
    const auto& removed = viewer(node).removed;
    const auto at = removed.find(sender);
    if (at == removed.end()) return;
    const Duration after =
        at->second.was_down ? 0s : settings[node].daemon.cluster.quarantine_removed_node_after + 2s;
    if (world.now() > at->second.when + after)
        note("removed-acts", fmt::format("a tell from {} reached node {}, which had removed the sender",
                                         sender.to_string(), node));
}

} // namespace muster::sim
