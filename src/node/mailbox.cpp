// SPDX-License-Identifier: Apache-2.0
#include "mailbox.hpp"

#include "base/setting_limits.hpp"
#include "base/what_of.hpp"
#include "forwarding.hpp"
#include "tell_bytes.hpp"
#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

namespace muster {
namespace {

/// After so many tells a job lets other work of its executor run.
constexpr int mailbox_tells_per_job = 16;
/// Further lanes count against reserve_bytes_max, so that a series of new sessions cannot exhaust memory.
constexpr std::size_t mailbox_lanes_max = 4096;
constexpr std::size_t mailbox_shared_bytes_min = std::size_t{128} << 10;

/// Shares the payload's buffer only if the payload takes at least half of it; otherwise KeptTell copies.
Tell tell_to_store(const ReceivedTell& tell) noexcept {
    const bool shares =
        tell.payload_owner != nullptr &&
        tell.payload.size() >= std::max(mailbox_shared_bytes_min, tell.payload_owner->size() / 2);
    return {.target_path = tell.target_path,
            .manifest = tell.manifest,
            .payload = tell.payload,
            .sender_path = tell.sender_path,
            .payload_owner = shares ? tell.payload_owner : nullptr,
            .trace_context = tell.trace_context};
}

} // namespace

Mailbox::Item::Item(const KeptTell& borrowed, const ReceivedTell& received, Delivery::Port* node)
    : tell(borrowed), from(received.from ? std::optional{*received.from} : std::nullopt),
      gate(received.gate ? *received.gate : nullptr), port(node ? node->shared_from_this() : nullptr) {}

ReceivedTell Mailbox::Item::view() const noexcept {
    const Tell& kept = tell.view();
    return {.target_path = kept.target_path,
            .manifest = kept.manifest,
            .sender_path = kept.sender_path,
            .payload = kept.payload,
            .payload_owner = kept.payload_owner,
            .from = from ? &*from : nullptr,
            .trace_context = kept.trace_context,
            .gate = gate ? &gate : nullptr};
}

std::size_t Mailbox::Item::bytes() const noexcept { return sizeof(Item) + content_bytes(tell.view()); }

/// An executor that shuts down destroys its jobs without running them, which closes the mailbox.
class Mailbox::Job {
public:
    Job(std::shared_ptr<Mailbox> mailbox, boost::asio::any_io_executor executor) noexcept
        : mailbox_(std::move(mailbox)), executor_(std::move(executor)) {}
    Job(Job&&) noexcept = default;
    Job& operator=(Job&&) = delete;
    ~Job() {
        if (mailbox_) mailbox_->close(Drop::ExecutorStopped);
    }
    void operator()() {
        mailbox_->run(executor_);
        mailbox_.reset();
    }

private:
    std::shared_ptr<Mailbox> mailbox_;
    boost::asio::any_io_executor executor_;
};

result<void> Mailbox::validate(const std::string& path, const MailboxOptions& options) {
    const auto bad = [&](const char* advice) {
        return Error{Errc::invalid_argument, "mailbox of " + path, advice, {}};
    };
    if (!options.executor) return bad("set an executor");
    if (options.tells_max == 0) return bad("set tells_max to at least 1");
    if (options.bytes_max == 0) return bad("set bytes_max to at least 1");
    if (options.executor_timeout.count() <= 0 || options.executor_timeout > setting_duration_max)
        return bad("set executor_timeout to between 1 ms and 8760 hours");
    return {};
}

Mailbox::Mailbox(std::string path, Dispatcher::Handler handler, MailboxOptions options)
    : path_(std::move(path)), handler_(std::move(handler)), executor_(std::exchange(options.executor, {})),
      options_(std::move(options)) {}

// --- accepting

void Mailbox::put(const ReceivedTell& tell, Delivery::Port* port) {
    std::unique_lock lock{mutex_};
    if (const auto reason = refusal(tell)) {
        lock.unlock();
        return drop(tell, port, *reason);
    }
    const Item& item = ready_.emplace_back(KeptTell{tell_to_store(tell)}, tell, port);
    ++tells_;
    bytes_ += item.bytes();
    if (options_.overflow == MailboxOverflow::Backpressure && is_full()) hold_lane(item);
    post_if_needed(std::move(lock));
}

bool Mailbox::is_full() const noexcept {
    return tells_ >= options_.tells_max || bytes_ >= options_.bytes_max;
}

std::optional<Mailbox::Drop> Mailbox::refusal(const ReceivedTell& tell) const noexcept {
    if (closed_) return closed_;
    if (job_ == JobState::Overdue) return Drop::ExecutorStopped;
    if (!is_full()) return std::nullopt;
    if (options_.overflow == MailboxOverflow::Reject) return Drop::Full;
    const bool pauses_at_once = tell.gate != nullptr && *tell.gate && (*tell.gate)->has_session();
    if (pauses_at_once && held_.size() <= mailbox_lanes_max) return std::nullopt;
    if (bytes_ < options_.bytes_max || bytes_ - options_.bytes_max < options_.reserve_bytes_max)
        return std::nullopt;
    return Drop::Full;
}

// --- backpressure

void Mailbox::hold_lane(const Item& item) {
    const auto is_same = [&](const HeldLane& lane) { return lane.gate == item.gate; };
    if (!item.gate || std::any_of(held_.rbegin(), held_.rend(), is_same)) return;
    held_.push_back({item.gate, item.from, item.gate->hold()});
    if (!item.port) return;
    item.port->mailboxes.paused->add();
    if (!is_watching_) watch_executor(item.port);
}

void Mailbox::release_lanes() {
    if (tells_ <= options_.tells_max / 2 && bytes_ <= options_.bytes_max / 2) return held_.clear();
    if (!ready_.empty()) return;
    // Only tells of paused peers are left. They must not block the other peers.
    std::erase_if(held_, [this](const HeldLane& lane) {
        return !lane.from || !paused_.contains(lane.from->address());
    });
}

std::shared_ptr<void> Mailbox::pause(const Address& peer) {
    auto release = [weak = weak_from_this(), peer](void*) {
        if (const auto self = weak.lock()) self->resume(peer);
    };
    {
        const std::scoped_lock lock{mutex_};
        ++paused_[peer].pauses;
    }
    return {nullptr, std::move(release)};
}

void Mailbox::resume(const Address& peer) {
    std::unique_lock lock{mutex_};
    const auto found = paused_.find(peer);
    if (--found->second.pauses != 0) return;
    ready_.splice(ready_.begin(), found->second.skipped);
    paused_.erase(found);
    release_lanes();
    post_if_needed(std::move(lock));
}

// --- running

void Mailbox::post_if_needed(std::unique_lock<std::mutex> lock) {
    if (job_ != JobState::None || ready_.empty()) return;
    job_ = JobState::Posted;
    ++jobs_;
    lock.unlock();
    const std::scoped_lock posting{executor_mutex_};
    const boost::asio::any_io_executor executor = executor_; // close() may reset the member meanwhile
    try {
        if (executor) boost::asio::post(executor, Job{shared_from_this(), executor});
    } catch (...) {
        close(Drop::ExecutorStopped);
    }
}

void Mailbox::run(const boost::asio::any_io_executor& executor) {
    for (int i = 0; i < mailbox_tells_per_job; ++i) {
        const Items next = take();
        if (next.empty()) break;
        handle(next.front(), executor);
    }
    std::shared_ptr<HandlerLife> ended; // destroyed without the lock
    std::unique_lock lock{mutex_};
    ended.swap(ending_);
    job_ = JobState::None;
    post_if_needed(std::move(lock));
}

/// The oldest tell of a peer that is not paused, or none.
Mailbox::Items Mailbox::take() {
    Items next;
    const std::scoped_lock lock{mutex_};
    job_ = JobState::Running;
    while (next.empty() && !ready_.empty()) {
        const auto& from = ready_.front().from;
        const auto paused = from ? paused_.find(from->address()) : paused_.end();
        Items& to = paused == paused_.end() ? next : paused->second.skipped;
        to.splice(to.end(), ready_, ready_.begin());
    }
    if (!next.empty()) {
        --tells_;
        bytes_ -= next.front().bytes();
    }
    release_lanes();
    return next;
}

void Mailbox::handle(const Item& item, const boost::asio::any_io_executor& executor) {
    const ReceivedTell tell = item.view();
    const detail::MailboxCall call{this, &executor};
    const std::string_view path = item.port ? item.port->own_path(tell.target_path) : tell.target_path;
    const Delivery delivery{tell, path, item.port.get(), &call};
    try {
        handler_(delivery);
    } catch (...) {
        if (!item.port) return;
        const std::string what = what_of(std::current_exception());
        item.port->node.pass([&](net::Runtime& runtime, ClusterTransport&) {
            item.port->mailboxes.failed->add();
            runtime.log().error("node.mailbox.threw", {}, {{"target", std::string{path}}, {"error", what}});
        });
        delivery.fail(what);
    }
}

// --- stopping

/// Asio cannot tell whether an executor has stopped, so a timer checks that posted jobs start.
void Mailbox::watch_executor(const std::shared_ptr<Delivery::Port>& port) {
    auto check = [weak = weak_from_this(), port, jobs = jobs_] {
        if (const auto self = weak.lock()) self->check_executor(port, jobs);
    };
    port->node.call_after(options_.executor_timeout, std::move(check)).detach();
    is_watching_ = true;
}

void Mailbox::check_executor(const std::shared_ptr<Delivery::Port>& port, std::uint64_t jobs_before) {
    {
        const std::scoped_lock lock{mutex_};
        is_watching_ = false;
        if (held_.empty()) return;
        if (job_ != JobState::Posted || jobs_ != jobs_before) return watch_executor(port);
        job_ = JobState::Overdue;
        held_.clear();
    }
    port->node.pass([&](net::Runtime& runtime, ClusterTransport&) {
        runtime.log().error("node.mailbox.stalled", {}, {{"target", path_}});
    });
}

void Mailbox::end(std::shared_ptr<HandlerLife> life) noexcept {
    close(Drop::Ended);
    const std::scoped_lock lock{mutex_};
    if (job_ == JobState::Running) ending_ = std::move(life);
}

void Mailbox::close(Drop reason) noexcept {
    Items left;
    {
        const std::scoped_lock lock{mutex_};
        if (!closed_) closed_ = reason;
        for (auto& [address, peer] : paused_) left.splice(left.end(), peer.skipped);
        left.splice(left.end(), ready_);
        tells_ = bytes_ = 0;
        held_.clear();
    }
    {
        const std::scoped_lock lock{executor_mutex_};
        executor_ = {};
    }
    for (const Item& item : left) {
        try {
            drop(item.view(), item.port.get(), reason);
        } catch (const std::bad_alloc&) { // the tell is counted; without a notice its ask times out
            continue;
        }
    }
}

void Mailbox::drop(const ReceivedTell& tell, const Delivery::Port* port, Drop reason) {
    if (!port) return;
    const auto report = [&](Counter* counter, AskFailure failure, std::string_view cause) {
        port->node.pass([&](net::Runtime&, ClusterTransport&) { counter->add(); });
        const ReplyTarget asker{tell, port};
        if (asker && awaits_answer(asker.path()))
            port->replies->reject(asker.node(), asker.path(), failure, cause);
    };
    switch (reason) {
    case Drop::Full: return report(port->mailboxes.full, AskFailure::LimitReached, "the mailbox is full");
    case Drop::Ended: return report(port->mailboxes.ended, AskFailure::NoRecipient, {});
    case Drop::ExecutorStopped:
        return report(port->mailboxes.stopped, AskFailure::Failed, "the handler's executor has stopped");
    }
}

} // namespace muster
