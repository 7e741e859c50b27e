// SPDX-License-Identifier: Apache-2.0
#include "inlet.hpp"

#include "mailbox/mailbox.hpp"
#include "net/loop_check.hpp"
#include "node/leave_steps.hpp"
#include <muster/net/runtime.hpp>

namespace muster::topics {
namespace {

/// A full window of quicker deliveries delays its lane by less than a second.
constexpr std::chrono::microseconds slow_delivery{10};
/// Beyond it the lanes pause.
constexpr mail::Limits topic_backlog_limits{.bytes_max = std::size_t{256} << 20,
                                            .reserve_bytes_max = std::size_t{256} << 20};

} // namespace

/// A mailbox on the node's loop, which serves it within a time budget. Its letters go through the Dispatcher
/// again, so that they reach the subscribers' mailboxes on the same way as those that did not wait.
class Inlet::DeferredMessages final : public mail::Mailbox {
public:
    explicit DeferredMessages(const NodeInternals::Messenger& node)
        : Mailbox("topics", node.inbox(0), topic_backlog_limits), node_(node) {}
    /// Whether the Dispatcher's current tell comes from here.
    bool is_dispatching() const noexcept { return is_dispatching_; }

private:
    bool handle(const ReceivedTell& tell, const mail::Origin&, const mail::Caller&) noexcept override {
        is_dispatching_ = true;
        node_.dispatch(tell);
        is_dispatching_ = false;
        return true;
    }
    void drop(const ReceivedTell&, const mail::Origin&, mail::Drop reason) override {
        count(reason == mail::Drop::Full ? "node.mailbox.dropped.full" : "node.mailbox.dropped.ended");
    }
    void on_lane_paused(const mail::Origin&) override { count("node.mailbox.paused"); }
    mail::BacklogMonitor* backlog_monitor(const mail::Origin&) const noexcept override {
        return &node_.backlogs();
    }
    void count(std::string_view name) const {
        node_.with_runtime([name](net::Runtime& runtime) { runtime.metrics().counter(name).add(); });
    }

    const NodeInternals::Messenger node_;
    bool is_dispatching_ = false;
};

Inlet::Inlet(NodeInternals services, Listener listener)
    : services_(std::move(services)), listener_(std::move(listener)),
      uid_(text_of(services_.snapshot().self().uid())) {}

result<std::shared_ptr<Inlet>> Inlet::start(ClusterDaemonHandle& node,
                                            const std::optional<MailboxOptions>& mailbox, Listener listener) {
    auto inlet = std::make_shared<Inlet>(NodeInternals{node}, std::move(listener));
    if (auto ok = inlet->open(node.dispatcher(), mailbox); !ok) return std::move(ok).error();
    return inlet;
}

result<void> Inlet::open(Dispatcher& dispatcher, const std::optional<MailboxOptions>& mailbox) {
    holds_ = std::make_shared<Holds>([weak = weak_from_this(), node = messenger_] {
        node.post(0, [weak] {
            if (const auto self = weak.lock()) self->send_resumes();
        });
    });
    subscribers_ = std::make_shared<Subscribers>(services_, holds_, listener_.on_subscribed);
    deferred_ = mail::Mailbox::make<DeferredMessages>(messenger_);
    services_.post([node = services_, deferred = std::weak_ptr<mail::Mailbox>{deferred_}] {
        node.leave_steps().add_feeder(deferred);
    });
    const auto handler = [this](void (Inlet::*handle)(const Delivery&)) {
        return [weak = weak_from_this(), handle](const Delivery& message) {
            if (const auto self = weak.lock()) ((*self).*handle)(message);
        };
    };
    if (mailbox) {
        auto made = subscribers_->make_consumer(dispatcher, std::string{plain_front}, *mailbox);
        if (!made) return std::move(made).error();
        default_consumer_ = *std::move(made);
    }
    auto addressed = dispatcher.receive_prefix(std::string{addressed_front}, handler(&Inlet::on_addressed));
    if (!addressed) return std::move(addressed).error();
    auto flow = dispatcher.receive(std::string{flow_path}, handler(&Inlet::on_flow));
    if (!flow) return std::move(flow).error();
    addressed_ = *std::move(addressed);
    flow_ = *std::move(flow);
    return {};
}

void Inlet::stop() noexcept {
    flow_.end();
    addressed_.end();
    deferred_->close(mail::Drop::Ended);
    if (default_consumer_) default_consumer_->mailbox.end();
    subscribers_->stop();
}

bool Inlet::is_for_this_process(std::string_view uid, const UniqueAddress* from) {
    const std::string_view own{uid_.data(), uid_.size()};
    if (uid == own) return true;
    const UniqueAddress self = services_.snapshot().self();
    uid_ = text_of(self.uid());
    // This process may have published under the uid that it had before it joined.
    return uid == own || (from && from->address() == self.address());
}

void Inlet::on_addressed(const Delivery& message) {
    const std::string_view rest = message.path().substr(addressed_front.size());
    const std::string_view plain_path = rest.substr(std::min(uid_digits, rest.size()));
    if (!plain_path.starts_with(plain_front)) return services_.count("sharding.topics.dropped.malformed");
    if (!is_for_this_process(rest.substr(0, uid_digits), message.from()))
        return services_.count("sharding.topics.dropped.predecessor");
    if (!deferred_->is_dispatching() && (was_slow_ || !deferred_->is_empty()))
        return deferred_->put_from_loop(message.raw(), messenger_.origin_of(message.raw()));
    const auto now = [this] {
        Instant time{};
        services_.with_runtime([&](net::Runtime& runtime) {
            MUSTER_ENSURE(runtime.in_runtime_thread(), "the node's loop hands messages to the subscribers");
            time = runtime.monotonic_now();
        });
        return time;
    };
    const Instant start = now();
    subscribers_->deliver(message.raw(), plain_path);
    was_slow_ = now() - start > slow_delivery;
}

void Inlet::on_flow(const Delivery& message) {
    MUSTER_ENSURE(is_on_loop_or_ended(services_), "a mark is handled on the loop that has its messages");
    if (message.from() && message.manifest() == resume_manifest) return listener_.on_resume(*message.from());
    if (!message.from() || message.manifest() != mark_manifest || !message.is_question()) {
        services_.count("sharding.topics.dropped.malformed");
        return message.fail("the message is no mark of a topic");
    }
    if (deferred_->is_empty()) return send_receipt(*message.from(), message.sender());
    deferred_->put_token(
        mail::make_token([weak = weak_from_this(), publisher = *message.from(), asker = message.sender()] {
            if (const auto self = weak.lock()) self->send_receipt(publisher, asker);
        }));
}

/// A publisher repeats a mark whose receipt is lost.
void Inlet::send_receipt(const UniqueAddress& publisher, const ActorAddress& asker) const {
    if (asker.is_nobody()) return;
    const auto send = [&](const HeldTopics& receipt) {
        const std::string bytes = receipt.encode();
        return services_.tell(publisher.address(), {.target_path = asker.path(),
                                                    .manifest = receipt_manifest,
                                                    .payload = payload_of(bytes),
                                                    .priority = true});
    };
    const std::shared_ptr<const HeldTopics> receipt = holds_->receipt_for(publisher);
    // With small limits, the transport may refuse a long list every time.
    if (send(*receipt) != TellResult::Queued) static_cast<void>(send(receipt->short_form()));
}

void Inlet::send_resumes() const {
    for (const UniqueAddress& publisher : holds_->take_told())
        static_cast<void>(services_.tell(
            publisher.address(), {.target_path = flow_path, .manifest = resume_manifest, .priority = true}));
}

} // namespace muster::topics
