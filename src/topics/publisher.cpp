// SPDX-License-Identifier: Apache-2.0
#include "publisher.hpp"

#include "mailbox/backlog_monitor.hpp"
#include "paths.hpp"
#include "wire/tell_bytes.hpp"
#include <boost/container/small_vector.hpp>
#include <muster/net/runtime.hpp>
#include <utility>

namespace muster::topics {
namespace {

constexpr std::size_t message_overhead_bytes = 64;
/// Of a tell whose texts have numbers.
constexpr std::size_t frame_overhead_bytes = 15;
constexpr std::chrono::seconds mark_timeout{10};
/// The bookkeeping of a waiting copy. It also limits their number.
constexpr std::size_t waiting_overhead_bytes = 512;
/// Of the full topics of one peer. Further ones are not reported.
constexpr std::size_t probed_topics_max = 1024;

using SomeNodes = boost::container::small_vector<const UniqueAddress*, 16>;

bool is_member_or_self(const MembershipState& state, const UniqueAddress& node) {
    return node == state.self || state.latest().has_member(node);
}

Error no_member(const UniqueAddress& node) {
    return {Errc::not_found, node.address().to_string(), "the subscribing node was removed"};
}

/// No failure detector watches the link from a non-voting member to another one, or to another data center.
bool is_link_unmonitored(const MembershipState& state, const UniqueAddress& node) {
    const Member* const self = state.latest().find(state.self);
    const Member* const other = state.latest().find(node);
    if (self == nullptr || other == nullptr || self == other) return false;
    if (state.is_own_dc(*other)) return !self->is_voting() && !other->is_voting();
    return !self->is_voting() || !other->is_voting();
}

bool is_out_of_reach(const MembershipState& state, const UniqueAddress& node, bool is_silent) {
    return !state.latest().reachability().is_reachable(node) ||
           (is_silent && is_link_unmonitored(state, node));
}

Error out_of_reach(const UniqueAddress& node) {
    return {Errc::unreachable, node.address().to_string(),
            "the subscribing node is unreachable, and its window is full"};
}

} // namespace

/// An async_publish under way. It completes with closed if it is destroyed before all copies are settled.
class Publisher::Publication : public std::enable_shared_from_this<Publication> {
public:
    Publication(std::size_t copies, Caller caller, NodeServices::Messenger node, Counter* dropped)
        : node_(std::move(node)), dropped_(dropped), missing_(copies), complete_(std::move(caller)) {}

    /// For a copy that has room in the window.
    void send(std::string_view topic, const Tell& message, const UniqueAddress& to) {
        TopicTell tell{topic, message};
        node_.tell_when_room(to.address(), tell.to(to.uid()), [self = shared_from_this()](result<void> told) {
            self->settle(std::move(told));
        });
    }
    /// These two are for a copy that waits, so the call has not been completed from here.
    bool is_cancelled() const noexcept { return complete_.pending->is_over(); }
    void drop_cancelled() { settle(Error{Errc::cancelled, {}, {}, {}}); }
    void settle(result<void> outcome) {
        if (!outcome) node_.with_runtime([this](net::Runtime&) { dropped_->add(); });
        const std::scoped_lock lock{mutex_};
        if (outcome_) outcome_ = std::move(outcome);
        if (--missing_ == 0) complete_(std::move(outcome_));
    }

private:
    const NodeServices::Messenger node_;
    Counter* const dropped_;
    std::mutex mutex_;
    std::size_t missing_;
    detail::Completer<result<void>> complete_;
    result<void> outcome_;
};

Publisher::Publisher(NodeServices services) : services_(std::move(services)) {
    services_.with_runtime([this](net::Runtime& runtime) {
        published_ = &runtime.metrics().counter("sharding.topics.published");
        dropped_ = &runtime.metrics().counter("sharding.topics.dropped.not_queued");
    });
}

/// A message that is too large will be refused, and must not take the room of others meanwhile.
Publisher::Cost Publisher::cost_of(std::string_view topic, const Tell& message) const noexcept {
    if (message.payload.size() > messenger_.tell_bytes_max())
        return {message_overhead_bytes, frame_overhead_bytes};
    return {message_overhead_bytes + topic.size() + content_bytes(message) - message.target_path.size(),
            frame_overhead_bytes + message.payload.size() + message.trace_context.size()};
}

Publisher::Peer& Publisher::peer_of(const UniqueAddress& node) {
    const auto queue_bytes = // an unlimited queue must not overflow the window's sums
        std::min<std::size_t>(messenger_.association_bytes_max(), SIZE_MAX / 8);
    return peers_.try_emplace(node, Topics::window_bytes + queue_bytes).first->second;
}

/// A flood that stayed beyond the window would keep the waiting copies from ever finding room.
bool Publisher::may_publish(const Peer& peer, TopicKey key) {
    if (peer.window.has_room(key)) return true;
    const std::shared_ptr<Copies> waiting = peer.waiting.lock();
    return (!waiting || waiting->items().empty()) && peer.burst.has_room(key);
}

void Publisher::charge(Peer& peer, TopicKey key, Cost cost) {
    peer.window.charge(key, cost.window);
    peer.burst.charge(key, cost.burst);
}

Topics::Published Publisher::publish(std::string_view topic, const Tell& message,
                                     std::span<const UniqueAddress> nodes) {
    const TopicKey key = key_of(topic);
    SomeNodes with_room;
    SomeNodes told;
    std::unique_lock lock{mutex_};
    for (const UniqueAddress& node : nodes)
        if (may_publish(peer_of(node), key))
            with_room.push_back(&node);
        else
            note_full(node, topic, true);
    lock.unlock();
    TopicTell tell{topic, message};
    for (const UniqueAddress* const node : with_room) {
        const Tell& addressed = tell.to(node->uid());
        if (services_.tell_in_order(node->address(), addressed) == TellResult::Queued) told.push_back(node);
    }
    const Cost cost = cost_of(topic, message);
    lock.lock();
    for (const UniqueAddress* const node : told) {
        Peer& peer = peer_of(*node);
        charge(peer, key, cost);
        schedule_mark(*node, peer);
    }
    lock.unlock();
    const Topics::Published published{told.size(), nodes.size() - told.size()};
    services_.with_runtime([&](net::Runtime&) {
        published_->add();
        if (published.dropped != 0) dropped_->add(published.dropped);
    });
    return published;
}

void Publisher::publish_when_room(std::string_view topic, const Tell& message,
                                  std::span<const UniqueAddress> nodes, Caller caller) {
    services_.with_runtime([this](net::Runtime&) { published_->add(); });
    if (nodes.empty()) return caller->complete({});
    const auto publication =
        std::make_shared<Publication>(nodes.size(), std::move(caller), messenger_, dropped_);
    const TopicKey key = key_of(topic);
    std::shared_ptr<const KeptTell> kept;
    SomeNodes with_room;
    std::unique_lock lock{mutex_};
    for (const UniqueAddress& node : nodes) {
        Peer& peer = peer_of(node);
        if (peer.window.has_room(key)) {
            charge(peer, key, cost_of(topic, message));
            schedule_mark(node, peer);
            with_room.push_back(&node);
            continue;
        }
        const std::shared_ptr<Copies> waiting = peer.waiting.lock();
        if (!waiting) continue; // the node has ended
        auto ok = check_wait(node, peer, *waiting, key);
        note_full(node, topic, !ok);
        if (!ok) {
            publication->settle(std::move(ok));
            continue;
        }
        if (!kept) {
            Tell named = message;
            named.target_path = topic;
            const KeptTell borrowed{named};
            kept = std::make_shared<const KeptTell>(borrowed);
        }
        const std::size_t bytes = waiting_overhead_bytes + content_bytes(kept->view());
        waiting->push({publication, kept, node, key, bytes, services_.current_loop()});
    }
    lock.unlock();
    for (const UniqueAddress* const node : with_room) publication->send(topic, message, *node);
}

result<void> Publisher::check_wait(const UniqueAddress& node, const Peer& peer, Copies& waiting,
                                   TopicKey key) const {
    if (is_out_of_reach(*services_.snapshot().state, node, peer.is_silent)) return out_of_reach(node);
    // Cancelled copies further back go with the next receipt.
    while (!waiting.items().empty() && waiting.items().front().publication->is_cancelled())
        waiting.pop().publication->drop_cancelled();
    if (waiting.has_room(key)) return {};
    return Error{Errc::limit_reached, node.address().to_string(),
                 "too many publications are waiting for the subscribers there"};
}

void Publisher::send_waiting(Peer& peer) {
    const std::shared_ptr<Copies> waiting = peer.waiting.lock();
    if (!waiting) return;
    for (Copy& copy : waiting->take_all()) {
        if (copy.publication->is_cancelled()) {
            copy.publication->drop_cancelled();
            continue;
        }
        if (!peer.window.has_room(copy.key)) {
            waiting->push(std::move(copy));
            continue;
        }
        const Tell& named = copy.message->view();
        charge(peer, copy.key, cost_of(named.target_path, named));
        if (copy.loop == 0) {
            copy.publication->send(named.target_path, named, copy.to);
            continue;
        }
        const std::size_t loop = copy.loop;
        messenger_.post(loop, [copy = std::move(copy)] {
            const Tell& tell = copy.message->view();
            copy.publication->send(tell.target_path, tell, copy.to);
        });
    }
}

void Publisher::fail_waiting(const Peer& peer, const Error& why) {
    if (const std::shared_ptr<Copies> waiting = peer.waiting.lock())
        for (const Copy& copy : waiting->take_all()) copy.publication->settle(why);
}

void Publisher::schedule_mark(const UniqueAddress& node, Peer& peer) {
    const auto delay = peer.window.mark_delay();
    if (!delay || (peer.timer_delay && *peer.timer_delay <= *delay)) return;
    peer.timer_delay = delay;
    peer.step = ++last_step_;
    std::shared_ptr<Copies> waiting = peer.waiting.lock();
    if (!waiting) peer.waiting = waiting = std::make_shared<Copies>();
    auto send = [weak = weak_from_this(), node, step = peer.step, waiting] {
        if (const auto self = weak.lock()) self->send_mark(node, step);
    };
    services_.call_after(*delay, std::move(send)).detach();
}

void Publisher::send_mark(const UniqueAddress& node, std::uint64_t step) {
    const std::scoped_lock lock{mutex_};
    const auto found = peers_.find(node);
    if (found == peers_.end() || found->second.step != step) return;
    Peer& peer = found->second;
    peer.timer_delay.reset();
    peer.window.on_mark_sent();
    peer.burst.on_mark_sent();
    auto on_answer = [weak = weak_from_this(), node, step,
                      waiting = peer.waiting.lock()](const result<Answer>& answer) {
        if (const auto self = weak.lock()) self->on_receipt(node, step, answer);
    };
    // It waits in line, because a queue refuses everything else while any tell waits for it.
    services_.ask_when_room(
        ActorAddress::of(node.address(), flow_path).value(), {.manifest = mark_manifest}, mark_timeout,
        detail::pending_completion<result<Answer>>(std::move(on_answer), services_.executor()));
}

void Publisher::on_receipt(const UniqueAddress& node, std::uint64_t step, const result<Answer>& answer) {
    std::optional<HeldTopics> receipt;
    if (answer)
        receipt = HeldTopics::decode(answer->payload.text());
    else if (answer.error() == Errc::not_found || answer.error() == Errc::reset)
        receipt.emplace(); // its Topics have ended, so the messages are gone
    if (answer && !receipt) services_.count("sharding.topics.dropped.malformed");

    const std::scoped_lock lock{mutex_};
    const auto found = peers_.find(node);
    if (found == peers_.end() || found->second.step != step) return;
    Peer& peer = found->second;
    if (!answer && (answer.error() == Errc::timed_out || answer.error() == Errc::unreachable))
        peer.is_silent = true;
    if (!receipt) return on_mark_failed(node, peer);
    peer.is_silent = false;
    peer.window.on_receipt(*receipt);
    peer.burst.on_receipt(*receipt);
    send_waiting(peer);
    schedule_mark(node, peer);
}

void Publisher::on_mark_failed(const UniqueAddress& node, Peer& peer) {
    const auto state = services_.snapshot().state;
    if (!is_member_or_self(*state, node)) {
        fail_waiting(peer, no_member(node));
        peers_.erase(node);
        return;
    }
    if (is_out_of_reach(*state, node, peer.is_silent)) fail_waiting(peer, out_of_reach(node));
    peer.window.on_mark_failed();
    schedule_mark(node, peer);
}

void Publisher::on_resume(const UniqueAddress& node) {
    const std::scoped_lock lock{mutex_};
    const auto found = peers_.find(node);
    if (found == peers_.end()) return;
    found->second.window.on_resume();
    schedule_mark(node, found->second);
}

void Publisher::forget_removed() {
    const auto state = services_.snapshot().state;
    const std::scoped_lock lock{mutex_};
    std::erase_if(peers_, [&](const auto& one) {
        if (is_member_or_self(*state, one.first)) return false;
        fail_waiting(one.second, no_member(one.first));
        return true;
    });
}

void Publisher::stop() {
    const std::scoped_lock lock{mutex_};
    for (const auto& [node, peer] : std::exchange(peers_, {}))
        fail_waiting(peer, {Errc::closed, "topics", "they were stopped"});
}

void Publisher::note_full(const UniqueAddress& node, std::string_view topic, bool is_dropped) {
    auto& topics = peer_of(node).full_topics;
    auto found = topics.find(topic);
    if (found == topics.end()) {
        if (topics.size() == probed_topics_max) return;
        found = topics.emplace(topic, 0).first;
        messenger_.backlogs().watch([weak = weak_from_this(), node, name = found->first] {
            const auto self = weak.lock();
            return self ? self->sample_backlog(node, name) : std::nullopt;
        });
    }
    if (is_dropped) ++found->second;
}

std::optional<detail::Backlog> Publisher::sample_backlog(const UniqueAddress& node,
                                                         const std::string& topic) {
    const std::scoped_lock lock{mutex_};
    const auto peer = peers_.find(node);
    if (peer == peers_.end()) return std::nullopt;
    auto& topics = peer->second.full_topics;
    const auto found = topics.find(topic);
    if (found == topics.end()) return std::nullopt;
    const Window& window = peer->second.window;
    if (found->second == 0 && window.has_room(key_of(topic))) {
        topics.erase(found);
        return std::nullopt;
    }
    return detail::Backlog{.kind = detail::Backlog::Kind::Topic,
                           .name = topic + " to " + node.address().host_port(),
                           .bytes = window.bytes_of(key_of(topic)),
                           .dropped = std::exchange(found->second, 0)};
}

} // namespace muster::topics
