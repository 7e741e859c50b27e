// SPDX-License-Identifier: Apache-2.0
#include "replies.hpp"

#include "base/ask_verdict.hpp"
#include "node/messaging/common/via_path.hpp"
#include "outlet.hpp"
#include "transport/route_queues.hpp"
#include "wire/report_paths.hpp"
#include "wire/tell_bytes.hpp"
#include <algorithm>
#include <bit>
#include <string>
#include <vector>

namespace muster {
namespace {

/// A route keeps its association from being forgotten.
constexpr std::chrono::seconds reply_routes_kept_for{1};
/// A lane below this fraction of the limit always accepts a reply, so one peer cannot exclude the others.
constexpr std::size_t reply_shares = 64;

struct ReplyDropCause {
    Errc code;
    AskFailure failure;
    std::string_view text;
};
/// By Replies::Drop.
constexpr std::array<ReplyDropCause, 5> reply_drop_causes{{
    {Errc::too_large, AskFailure::TooLarge,
     "the reply exceeds tell_bytes_max of one of the two nodes; the ask has run"},
    {Errc::limit_reached, AskFailure::LimitReached,
     "the queue is full, and no further reply can wait; the ask has run"},
    {Errc::timed_out, AskFailure::TimedOut,
     "the queue had no room for the reply before its deadline; the ask has run"},
    {Errc::not_found, AskFailure::Failed, "there is no route for the reply; the ask has run"},
    {Errc::closed, AskFailure::Failed,
     "the replying node stopped before it could send the reply; the ask has run"},
}};

Error replier_stopped(const Address& to) {
    return {Errc::closed, to.to_string(), "this node has stopped", {}};
}

/// From 1 for frames up to 1 KiB, in steps of a factor of four. One step is where fragmentation begins.
unsigned size_class_of(const Tell& reply) noexcept {
    const std::size_t kibibytes = (wire::tell_frame_bytes(reply) - 1) / 1024;
    return 1 + (static_cast<unsigned>(std::bit_width(kibibytes)) + 1) / 2;
}

/// On the ordinary lane a recipient may be paused, so the first ones each get a class of their own.
constexpr std::size_t own_reply_classes_max = 256;
/// Above all classes of sizes.
unsigned own_class_of(NamedParty recipient) noexcept {
    return static_cast<unsigned>(recipient) | (1U << 31U);
}

NamedParty recipient_of_reply(const Tell& reply) noexcept {
    return party_named(wire::handler_path_of(reply.target_path));
}

} // namespace

struct Replies::Waiting {
    Waiting(Key to, const KeptTell& borrowed, Caller waits)
        : key(std::move(to)), reply(borrowed), caller(std::move(waits)) {}
    std::size_t bytes() const noexcept { return sizeof(Waiting) + content_bytes(reply.view()); }

    Key key;
    KeptTell reply;
    Caller caller;
    std::optional<Holds> holds;
    Registration deadline;
    std::optional<Line::Position> place; ///< absent once it has left its queue
    std::uint64_t number = 0;            ///< in the order of enqueue()
    bool is_offered = false;             ///< it waits for room in the transport; Runtime's thread
    WaitTicket ticket;                   ///< of that wait
};

std::size_t Replies::LaneQueues::bytes() const noexcept {
    std::size_t sum = 0;
    for (const auto& [size_class, queue] : by_size_class) sum += queue.line.bytes();
    return sum;
}

bool Replies::LaneQueues::is_pausing() const noexcept {
    return std::ranges::any_of(by_size_class, [](const auto& one) { return one.second.pausing != 0; });
}

std::optional<unsigned> Replies::LaneQueues::class_of(NamedParty recipient) const noexcept {
    for (const auto& [size_class, queue] : by_size_class)
        if (queue.by_recipient.of(recipient) != 0) return size_class;
    return std::nullopt;
}

/// A pause keeps a queue from growing, so the holds are near its end.
std::vector<Replies::Holds> Replies::LaneQueues::take_holds() {
    std::vector<Holds> taken;
    for (auto& [size_class, queue] : by_size_class)
        for (auto at = queue.line.end(); queue.pausing != 0;) {
            std::optional<Holds>& holds = (*--at)->holds;
            if (!holds) continue;
            taken.push_back(std::move(*holds));
            holds.reset();
            --queue.pausing;
        }
    return taken;
}

Replies::Replies(NodeAccess node, Metrics& metrics, Duration timeout, std::size_t bytes_max)
    : node_(std::move(node)), timeout_(timeout), bytes_max_(bytes_max),
      waited_(metrics.counter("node.replies.waited")),
      waiting_bytes_(metrics.gauge("node.replies.waiting_bytes")),
      notices_dropped_(metrics.counter("node.replies.notices_dropped")),
      dropped_{&metrics.counter("node.replies.dropped.too_large"),
               &metrics.counter("node.replies.dropped.full"),
               &metrics.counter("node.replies.dropped.timed_out"),
               &metrics.counter("node.replies.dropped.no_route"),
               &metrics.counter("node.replies.dropped.stopped")} {}

Replies::Lane Replies::lane_of(const Tell& reply) noexcept {
    if (reply.priority) return Lane::Priority;
    return reply.reply || awaits_answer(reply.target_path) ? Lane::Reply : Lane::Ordinary;
}

Replies::Drop Replies::drop_of(TellResult result) noexcept {
    if (result == TellResult::TooLarge) return Drop::TooLarge;
    return result == TellResult::Full ? Drop::Full : Drop::NoRoute;
}

TellResult Replies::send(const Address& to, const Tell& reply, const Wait& wait, const UniqueAddress* peer) {
    TellResult told = TellResult::NoRoute;
    const bool runs = node_.pass_as_leaf([&](net::Runtime&) {
        const Sender& transport = *node_.sender;
        if (transport.reply_locally(to, reply))
            told = TellResult::Queued;
        else if (must_wait(to, reply))
            told = TellResult::Full;
        else if (peer && !transport.outlet() && !reply.manifest.starts_with("muster.") && !is_report(reply))
            told = tell(*node_.transport, *peer, reply);
        else // a worker has routes of its own, and a route does not count muster's own tells as such
            told = transport.tell(to, reply);
        if (told == TellResult::Queued) {
            if (wait.caller) wait.caller->complete({});
            return;
        }
        if (Outlet* const outlet = transport.outlet()) outlet->flush(); // the node's loop sends what waits
        const bool may_wait = wait.caller || awaits_answer(reply.target_path);
        if (told == TellResult::Full && may_wait && enqueue(to, reply, wait))
            told = TellResult::Queued;
        else
            report(to, reply, drop_of(told), wait.caller);
    });
    if (!runs && wait.caller) wait.caller->complete(replier_stopped(to));
    return told;
}

TellResult Replies::tell(ClusterTransport& transport, const UniqueAddress& peer, const Tell& reply) {
    const TellResult told = routes_.tell(transport, peer, reply);
    if (has_routes_.load() || has_routes_.exchange(true)) [[likely]]
        return told;
    const auto clear = [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (!self) return;
        self->has_routes_ = false;
        self->routes_.clear();
    };
    node_.call_after(reply_routes_kept_for, clear).detach();
    return told;
}

/// The transport's own route, because a node with workers wraps those of its Sender.
bool Replies::is_fair(const PeerLane& lane) const {
    return lane.second != Lane::Priority && transport::has_lane_queues(node_.transport->route(lane.first));
}

bool Replies::must_wait(const Address& to, const Tell& reply) const {
    if (!has_queues_.load(std::memory_order_acquire)) return false;
    const PeerLane lane{to, lane_of(reply)};
    {
        const std::scoped_lock lock{mutex_};
        const auto found = queues_.find(lane);
        if (found == queues_.end()) return false;
        const LaneQueues& queues = found->second;
        if (queues.by_size_class.contains(size_class_of(reply)) || queues.class_of(recipient_of_reply(reply)))
            return true;
    }
    return !is_fair(lane);
}

bool Replies::is_within_share(const PeerLane& lane, std::size_t more_bytes) const {
    const std::scoped_lock lock{mutex_};
    const auto found = queues_.find(lane);
    const std::size_t own = found == queues_.end() ? 0 : found->second.bytes();
    return has_share(own + more_bytes, bytes_ + more_bytes, bytes_max_);
}

bool Replies::has_room(std::size_t lane_bytes, std::size_t more_bytes) const noexcept {
    return bytes_ + more_bytes <= bytes_max_ || lane_bytes < bytes_max_ / reply_shares;
}

bool Replies::enqueue(const Address& to, const Tell& reply, const Wait& wait) {
    const PeerLane lane{to, lane_of(reply)};
    const bool fair = is_fair(lane);
    const NamedParty recipient = recipient_of_reply(reply);
    const auto waiting = std::make_shared<Waiting>(Key{lane, fair ? size_class_of(reply) : any_size},
                                                   KeptTell{reply}, wait.caller);
    // Nobody pauses a reply lane, so it always drains. Two nodes that paused each other while they waited for
    // room in any other lane could deadlock.
    if (lane.second == Lane::Reply && wait.pause && !(fair && is_within_share(lane, waiting->bytes())))
        waiting->holds = wait.pause();

    const std::scoped_lock lock{mutex_};
    if (is_flushed_) return false;
    Key& key = waiting->key;
    bool is_first = true;
    const auto found = queues_.find(lane);
    if (fair && lane.second == Lane::Ordinary &&
        (found == queues_.end() || found->second.by_size_class.size() < own_reply_classes_max))
        key.size_class = own_class_of(recipient);
    if (found != queues_.end()) {
        const LaneQueues& queues = found->second;
        // A pause acts only after the current batch of requests. Their replies get the room that they would
        // have had without a share, which takes at most half of the limit.
        const std::size_t all = bytes_ + waiting->bytes();
        const bool is_excused = fair && waiting->holds &&
                                (all - std::min(all, bytes_max_ / 2) <= bytes_max_ ||
                                 (!queues.is_pausing() && queues.bytes() <= bytes_max_));
        if (!is_excused && !has_room(queues.bytes(), waiting->bytes())) return false;
        key.size_class = queues.class_of(recipient).value_or(key.size_class);
        is_first = !queues.by_size_class.contains(key.size_class);
    } else if (!has_room(0, waiting->bytes())) {
        return false;
    }
    const auto expire = [self = shared_from_this(), weak = std::weak_ptr{waiting}] {
        self->withdraw(weak.lock(), Drop::TimedOut);
    };
    waiting->deadline = node_.call_after(wait.timeout.value_or(timeout_), expire);
    if (is_first) post_pump(key);
    Queue& queue = queues_[lane].by_size_class.try_emplace(key.size_class, bytes_).first->second;
    waiting->number = enqueued_++;
    queue.by_recipient.add(recipient);
    waiting->place = queue.line.emplace(queue.line.end(), waiting).position;
    if (waiting->holds) ++queue.pausing;
    has_queues_.store(true, std::memory_order_release);
    waiting_bytes_.add(static_cast<std::int64_t>(waiting->bytes()));
    waited_.add();
    return true;
}

std::uint64_t Replies::waited() const {
    const std::scoped_lock lock{mutex_};
    return enqueued_;
}

bool Replies::holds_back(const Address& to, std::uint64_t count) const {
    if (!has_queues_.load(std::memory_order_acquire)) return false;
    const TellRoute route = node_.transport->route(to);
    const std::scoped_lock lock{mutex_};
    for (const Lane lane : wire::all_lanes) {
        const auto found = queues_.find({to, lane});
        if (found == queues_.end()) continue;
        for (const auto& [size_class, queue] : found->second.by_size_class) {
            const auto next = std::ranges::find(queue.line, false, &Waiting::is_offered);
            if (next != queue.line.end() && (*next)->number < count &&
                !transport::is_recipient_paused(route, queue.line.front()->reply.view()))
                return true;
        }
    }
    return false;
}

void Replies::post_pump(const Key& key) {
    node_.call_after({}, [self = shared_from_this(), key] { self->pump(key); }).detach();
}

void Replies::pump(const Key& key) {
    node_.pass([&](net::Runtime&, const Sender& transport) {
        constexpr int replies_per_iteration = 64;
        for (int i = 0; i < replies_per_iteration; ++i) {
            const WaitingPtr first = first_or_erase(key);
            if (!first) return;
            const TellResult told = transport.tell(key.to(), first->reply.view());
            first->is_offered = true;
            if (told == TellResult::Full) {
                auto done = [self = shared_from_this(), key, weak = std::weak_ptr{first}](TellResult result) {
                    self->on_room(key, weak.lock(), result);
                };
                first->ticket =
                    node_.transport->tell_when_room(key.to(), first->reply.view(), done, WaitKind::Reply);
                return;
            }
            finish(first, told == TellResult::Queued ? std::nullopt : std::optional{drop_of(told)});
        }
        post_pump(key);
    });
}

Replies::WaitingPtr Replies::first_or_erase(const Key& key) {
    const std::scoped_lock lock{mutex_};
    const auto found = queues_.find(key.lane);
    if (found == queues_.end()) return nullptr;
    auto& queues = found->second.by_size_class;
    if (const auto queue = queues.find(key.size_class); queue != queues.end() && !queue->second.line.empty())
        return queue->second.line.front();
    queues.erase(key.size_class);
    if (queues.empty()) queues_.erase(found);
    has_queues_.store(!queues_.empty(), std::memory_order_release);
    return nullptr;
}

void Replies::on_room(const Key& key, const WaitingPtr& offered, TellResult result) {
    finish(offered, result == TellResult::Queued ? std::nullopt : std::optional{drop_of(result)});
    post_pump(key);
}

void Replies::withdraw(const WaitingPtr& waiting, Drop drop) {
    if (waiting && waiting->ticket) {
        if (!waiting->ticket.withdraw()) return; // on_room() is about to learn its outcome
        post_pump(waiting->key);
    }
    finish(waiting, drop);
}

/// Does nothing for a reply that has finished already.
void Replies::finish(const WaitingPtr& waiting, std::optional<Drop> drop) {
    node_.pass([&](net::Runtime&, const Sender&) {
        std::unique_lock lock{mutex_};
        if (!waiting || !waiting->place) return;
        LaneQueues& queues = queues_.at(waiting->key.lane);
        Queue& queue = queues.by_size_class.at(waiting->key.size_class);
        queue.line.take(*waiting->place);
        queue.by_recipient.remove(recipient_of_reply(waiting->reply.view()));
        if (waiting->holds) --queue.pausing;
        waiting->place.reset();
        const bool resumes =
            !queues.by_size_class.contains(any_size) && has_share(queues.bytes(), bytes_, bytes_max_);
        const std::vector<Holds> ended =
            resumes ? queues.take_holds() : std::vector<Holds>{}; // outlives the lock
        const bool ends_flush = on_flushed_ && bytes_ == 0;
        is_flushed_ = is_flushed_ || ends_flush;
        lock.unlock();

        waiting_bytes_.add(-static_cast<std::int64_t>(waiting->bytes()));
        if (drop)
            report(waiting->key.to(), waiting->reply.view(), *drop, waiting->caller);
        else if (waiting->caller)
            waiting->caller->complete({});
        // Not from here, which may be inside a call from the transport.
        if (ends_flush) node_.call_after({}, [self = shared_from_this()] { self->end_flush(); }).detach();
    });
}

void Replies::report(const Address& to, const Tell& reply, Drop drop, const Caller& caller) {
    const ReplyDropCause& cause = reply_drop_causes.at(static_cast<std::size_t>(drop));
    dropped_.at(static_cast<std::size_t>(drop))->add();
    if (drop != Drop::NoRoute && awaits_answer(reply.target_path)) {
        std::string notice = ask_failure_payload(cause.failure, cause.text);
        // The dropped reply may be the refusal of an ask that never ran.
        if (reply.manifest == ask_failed_manifest) notice.erase(notice.rfind(';')).append(default_verdict);
        send_notice(to, {.target_path = reply.target_path,
                         .manifest = ask_failed_manifest,
                         .payload = payload_of(notice)});
    }
    if (caller) caller->complete(Error{cause.code, to.to_string(), std::string{cause.text}, {}});
}

void Replies::reject(const Address& to, std::string_view ask_path, AskFailure failure,
                     std::string_view cause) {
    node_.pass([&](net::Runtime&, const Sender& transport) {
        const std::string payload = ask_failure_payload(failure, cause);
        const Tell notice{
            .target_path = ask_path, .manifest = ask_failed_manifest, .payload = payload_of(payload)};
        if (transport.reply_locally(to, notice)) return;
        // The reply lane comes first, so that a flood of rejections leaves room for system messages.
        if (transport.tell(to, notice) != TellResult::Queued) send_notice(to, notice);
    });
}

/// Inside node_.pass(). The transport limits how many notices wait.
void Replies::send_notice(const Address& to, Tell notice) {
    if (node_.sender->reply_locally(to, notice)) return;
    notice.priority = true;
    node_.sender->tell_when_room(to, notice, [self = shared_from_this()](TellResult result) {
        if (result == TellResult::Queued) return;
        self->node_.pass([&](net::Runtime&, const Sender&) { self->notices_dropped_.add(); });
    });
}

std::function<bool()> Replies::watch_waiting() const {
    std::vector<std::weak_ptr<Waiting>> watched;
    {
        const std::scoped_lock lock{mutex_};
        for (const auto& [lane, queues] : queues_) {
            if (lane.second != Lane::Reply) continue;
            for (const auto& [size_class, queue] : queues.by_size_class)
                watched.insert(watched.end(), queue.line.begin(), queue.line.end());
        }
    }
    return [this, watched = std::move(watched)]() mutable {
        for (; !watched.empty(); watched.pop_back()) {
            const WaitingPtr waiting = watched.back().lock();
            const std::scoped_lock lock{mutex_};
            if (waiting && waiting->place) return true;
        }
        return false;
    };
}

void Replies::flush(Duration timeout, UniqueFunction<void()> done) {
    on_flushed_ = std::move(done);
    std::unique_lock lock{mutex_};
    const bool is_empty = bytes_ == 0;
    lock.unlock();
    if (is_empty) return end_flush();
    node_.call_after(timeout, [self = shared_from_this()] { self->end_flush(); }).detach();
}

void Replies::end_flush() {
    if (!on_flushed_) return;
    auto done = std::exchange(on_flushed_, {});
    std::vector<WaitingPtr> left;
    {
        const std::scoped_lock lock{mutex_};
        is_flushed_ = true;
        for (const auto& [lane, queues] : queues_)
            for (const auto& [size_class, queue] : queues.by_size_class)
                left.insert(left.end(), queue.line.begin(), queue.line.end());
    }
    for (const WaitingPtr& waiting : left) withdraw(waiting, Drop::Stopped);
    done();
}

void Replies::close() {
    on_flushed_ = {};
    routes_.clear();
    std::map<PeerLane, LaneQueues> left;
    {
        const std::scoped_lock lock{mutex_};
        left.swap(queues_);
    }
    for (const auto& [lane, queues] : left)
        for (const auto& [size_class, queue] : queues.by_size_class)
            for (const WaitingPtr& waiting : queue.line)
                if (waiting->caller) waiting->caller->complete(replier_stopped(lane.first));
}

} // namespace muster
