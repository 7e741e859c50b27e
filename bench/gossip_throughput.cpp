// SPDX-License-Identifier: Apache-2.0
// How much gossip does one CPU core get through in a cluster of N members?
//
//   gossip_throughput nodes=100 trials=10 trial_ms=50
//
// Each message is made and encoded as its sender does, then decoded and given to a ClusterCore, which
// installs and publishes what is new. There are no sockets. What is counted:
// - round: a periodic round at rest: the choice of a target, and a status that changes nothing
// - delta: a newer version, as what changed. One member becomes unreachable or reachable in each
// - envelope: the same as a whole gossip
// - merge: a whole gossip that is concurrent with the receiver's
//
// Prints one JSON line: of each kind how many there are in a second of CPU time, for each trial, and the
// bytes of one frame. Exit status 1: the core did not take a message as the kind that it stands for.
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <cmath>
#include <muster/cluster/state/gossip_delta.hpp>
#include <muster/wire/envelope.hpp>
#include <muster/wire/frame.hpp>

#include "processes.hpp"
#include "settled_cluster.hpp"

namespace {

using namespace muster;

constexpr std::string_view program = "gossip_throughput";
/// Members 0 and 1 send, and change their minds about member 2.
constexpr std::size_t subject_index = 2;
constexpr std::size_t receiver_index = 3;

/// A member that makes one version after the other, and hears of nobody else's.
class Sender {
public:
    Sender(std::size_t nodes, std::size_t index)
        : gossip_(std::make_shared<const Gossip>(bench::gossip(nodes))), self_(member(index)) {}

    GossipEnvelope next_whole() {
        const Reachability& rows = gossip_->reachability();
        const UniqueAddress subject = member(subject_index);
        Reachability next =
            rows.is_all_reachable() ? rows.unreachable(self_, subject) : rows.reachable(self_, subject);
        gossip_ = std::make_shared<const Gossip>(
            gossip_->with_reachability(std::move(next)).increment(self_).only_seen(self_));
        return {self_, member(receiver_index), gossip_};
    }
    GossipEnvelope next_delta() {
        const GossipPtr base = gossip_;
        GossipEnvelope envelope = next_whole();
        envelope.delta = std::make_shared<const GossipDelta>(difference(*base, *gossip_).value());
        return envelope;
    }

private:
    UniqueAddress member(std::size_t index) const { return gossip_->members()[index].unique_address(); }

    GossipPtr gossip_;
    const UniqueAddress self_;
};

/// A core behind a wire. Its functions answer the bytes of the frame.
class Receiver {
public:
    explicit Receiver(std::size_t nodes) : core_(bench::core_in(bench::gossip(nodes), {}, receiver_index)) {
        interner_.remember(core_.state()->gossip);
    }

    /// `counter`: what the core has to count it as.
    std::size_t take(const ClusterMessage& message, std::string_view counter) {
        const std::size_t bytes = deliver(message);
        const auto counts_it = [&](const Effect& effect) {
            const auto* const count = std::get_if<effect::Count>(&effect);
            return count != nullptr && count->id == counter;
        };
        if (std::ranges::none_of(effects_, counts_it))
            bench::fail(program, fmt::format("a message was not counted as {}", counter));
        return bytes;
    }
    /// All members hold the same, so this core stands for the target, too.
    std::size_t round() {
        effects_.clear();
        core_.tick_gossip(bench::at(), effects_);
        for (const Effect& effect : effects_) {
            const auto* const send = std::get_if<effect::Send>(&effect);
            if (send == nullptr || !std::holds_alternative<GossipStatus>(send->message)) continue;
            auto status = std::get<GossipStatus>(send->message);
            std::swap(status.from, status.to);
            return deliver(status);
        }
        bench::fail(program, "a round at rest sent no status");
    }

private:
    std::size_t deliver(const ClusterMessage& message) {
        const wire::EncodedMessage encoded = wire::encode_message(message, encoder_).value();
        received_.assign(encoded.head.text()).append(encoded.body.text());
        const Slice frame{std::as_bytes(std::span{received_})};
        const Slice body = frame.sub(wire::frame_header_bytes, frame.size() - wire::frame_header_bytes);
        const auto decoded = wire::decode_frame(body, {.interner = &interner_});
        effects_.clear();
        core_.on_message(std::get<ClusterMessage>(decoded.value()), bench::at().monotonic, bench::at(),
                         effects_);
        return frame.size();
    }

    ClusterCore core_;
    wire::EnvelopeEncoder encoder_;
    std::string received_;
    wire::Interner interner_;
    Effects effects_;
};

/// `step` handles one message and answers its bytes.
template <class Step>
void measure(const bench::Options& options, const std::string& kind, boost::json::object& told, Step step) {
    const double length = static_cast<double>(options.number("trial_ms", 50)) / 1000;
    told[kind + "_bytes"] = step();
    boost::json::array rates;
    for (long trial = 0; trial < options.number("trials", 10); ++trial) {
        const double began = bench::cpu_seconds();
        std::size_t done = 0;
        double took = 0;
        // Batches double, since to read the CPU time costs as much as a round.
        for (std::size_t batch = 1; took <= length; batch *= 2) {
            for (std::size_t i = 0; i < batch; ++i) step();
            done += batch;
            took = bench::cpu_seconds() - began;
        }
        rates.push_back(std::round(static_cast<double>(done) / took));
    }
    told[kind + "s_a_second"] = std::move(rates);
}

} // namespace

int main(int argc, char** argv) {
    const bench::Options options{program, argc, argv};
    if (options.number("nodes", 100) < 4) bench::fail(program, "nodes: use 4 or more");
    const auto nodes = static_cast<std::size_t>(options.number("nodes", 100));
    boost::json::object told{{"mode", program}, {"nodes", nodes}};

    Receiver receiver{nodes};
    std::array senders{Sender{nodes, 0}, Sender{nodes, 1}};
    measure(options, "round", told, [&] { return receiver.round(); });
    measure(options, "delta", told,
            [&] { return receiver.take(senders[0].next_delta(), "cluster.gossip.deltas"); });
    measure(options, "envelope", told,
            [&] { return receiver.take(senders[0].next_whole(), "cluster.gossip.newer"); });
    std::size_t turn = 0;
    measure(options, "merge", told,
            [&] { return receiver.take(senders[++turn % 2].next_whole(), "cluster.gossip.merge"); });
    fmt::print("{}\n", boost::json::serialize(told));
}
