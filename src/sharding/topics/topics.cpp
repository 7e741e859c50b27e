// SPDX-License-Identifier: Apache-2.0
#include <muster/sharding/topics.hpp>

#include "base/setting_limits.hpp"
#include "base/what_of.hpp"
#include "directory.hpp"
#include <algorithm>
#include <array>
#include <atomic>
#include <muster/net/runtime.hpp>
#include <muster/node/services.hpp>
#include <mutex>
#include <utility>

namespace muster {
namespace {

constexpr std::string_view topic_prefix = "/system/topic/";
constexpr std::string_view topic_directory_path = "/temp/ask/muster/topics";
constexpr std::string_view topic_update_manifest = "update";
constexpr std::string_view topic_goodbye_manifest = "goodbye";
constexpr std::chrono::seconds topic_update_timeout{30};

result<void> check_topic(std::string_view name) {
    if (name.size() > Topics::name_bytes_max)
        return Error{Errc::too_large, "topic name of " + std::to_string(name.size()) + " bytes",
                     "use at most " + std::to_string(Topics::name_bytes_max)};
    if (name.empty() || !is_label(name))
        return Error{Errc::invalid_argument, "topic name", "use non-empty UTF-8 without control characters"};
    return {};
}

/// A message addressed to a valid topic, without allocation.
class TopicTell {
public:
    TopicTell(std::string_view topic, const Tell& message) noexcept : tell_(message) {
        char* const end = std::ranges::copy(topic, std::ranges::copy(topic_prefix, path_.data()).out).out;
        tell_.target_path = {path_.data(), end};
    }
    TopicTell(const TopicTell&) = delete;
    TopicTell& operator=(const TopicTell&) = delete;
    const Tell& tell() const noexcept { return tell_; }

private:
    std::array<char, topic_prefix.size() + Topics::name_bytes_max> path_;
    Tell tell_;
};

} // namespace

/// The mutex guards the directory and the subscriber lists. No subscriber runs or is destroyed under it.
class Topics::Impl : public std::enable_shared_from_this<Impl> {
    /// A callback that changes the directory, unless this has stopped, and then sends what is due.
    template <class Change>
    auto directory_input(Change change) {
        return [weak = weak_from_this(), change = std::move(change)](const auto&... told) {
            const auto self = weak.lock();
            if (!self) return;
            const std::scoped_lock lock{self->mutex_};
            if (self->has_stopped_) return;
            change(*self, told...);
            self->send_updates();
        };
    }

public:
    explicit Impl(ClusterDaemonHandle& node)
        : node_(node), services_(node),
          directory_(node.unique_address(), topics::Instance{services_.next_number()}, subscribed_max) {}

    result<void> start(std::optional<MailboxOptions> mailbox) {
        auto messages = node_.receive_prefix(
            std::string{topic_prefix},
            [weak = weak_from_this()](const Delivery& message) {
                if (const auto self = weak.lock()) self->deliver(message);
            },
            std::move(mailbox));
        if (!messages) return std::move(messages).error();
        auto updates = node_.receive(
            std::string{topic_directory_path},
            directory_input([](Impl& self, const Delivery& update) { self.on_update(update); }));
        if (!updates) return std::move(updates).error();
        messages_ = *std::move(messages);
        updates_ = *std::move(updates);
        members_ = node_.events().subscribe(
            EventCategory::Member,
            ClusterEventBus::EventCallback{
                directory_input([](Impl& self, const ClusterEvent& event) { self.on_member(event); })},
            ClusterEventBus::InitialState::Events);
        return {};
    }

    void stop() noexcept {
        // First, so that a peer's update fails as not_found and does not wait for its timeout.
        updates_.end();
        messages_.end();
        members_.unsubscribe();
        decltype(subscribers_) ended;
        std::unique_lock lock{mutex_};
        has_stopped_ = true;
        retry_.end();
        ended.swap(subscribers_);
        for (const auto& send : directory_.goodbyes()) {
            const std::string bytes = encode(send.update);
            static_cast<void>(node_.tell(send.to.address(), directory_tell(topic_goodbye_manifest, bytes)));
        }
        lock.unlock();
        for (const auto& [topic, list] : ended)
            for (const auto& subscriber : *list) subscriber->mailbox.end();
    }

    result<Registration> subscribe(std::string_view topic, Dispatcher::Handler handler,
                                   std::optional<MailboxOptions> mailbox) {
        if (auto ok = check_topic(topic); !ok) return std::move(ok).error();
        const std::string name{topic};
        if (!handler) return Error{Errc::invalid_argument, "subscriber of " + name, "give a handler"};
        const auto subscriber = std::make_shared<Subscriber>(weak_from_this(), name);
        if (mailbox) {
            auto made = node_.dispatcher().make_mailbox(std::string{topic_prefix} + name, std::move(handler),
                                                        *mailbox);
            if (!made) return std::move(made).error();
            subscriber->mailbox = *std::move(made);
        } else {
            subscriber->handler = std::move(handler);
        }
        const std::scoped_lock lock{mutex_};
        if (subscribers_.size() == subscribed_max && !subscribers_.contains(name))
            return Error{Errc::limit_reached, "topic " + name,
                         "a node subscribes to at most " + std::to_string(subscribed_max) + " topics"};
        auto& list = subscribers_[name];
        auto longer = list ? std::make_shared<Subscribers>(*list) : std::make_shared<Subscribers>();
        longer->push_back(subscriber);
        list = std::move(longer);
        directory_.set_subscribed(name, true);
        send_updates();
        return Registration{subscriber};
    }

    result<Published> publish(std::string_view topic, const Tell& message) {
        if (auto ok = check_topic(topic); !ok) return std::move(ok).error();
        Published published;
        if (const auto nodes = nodes_of(topic)) {
            const TopicTell addressed{topic, message};
            for (const UniqueAddress& node : *nodes) {
                const bool is_queued = node_.tell(node.address(), addressed.tell()) == TellResult::Queued;
                ++(is_queued ? published.queued : published.dropped);
            }
        }
        count(published);
        return published;
    }

    void publish_when_room(std::string_view topic, const Tell& message,
                           std::shared_ptr<detail::Completable<result<void>>> caller) {
        if (auto ok = check_topic(topic); !ok) return caller->complete(std::move(ok));
        const auto nodes = nodes_of(topic);
        if (!nodes) {
            count({});
            return caller->complete({});
        }
        const TopicTell addressed{topic, message};
        const auto waiting = std::make_shared<Publication>(nodes->size(), std::move(caller));
        for (const UniqueAddress& node : *nodes)
            node_.async_tell(node.address(), addressed.tell(),
                             [waiting, self = shared_from_this()](result<void> queued) {
                                 ++(queued ? waiting->published.queued : waiting->published.dropped);
                                 if (!queued && waiting->outcome) waiting->outcome = std::move(queued);
                                 if (--waiting->missing != 0) return;
                                 self->count(waiting->published);
                                 waiting->complete(std::move(waiting->outcome));
                             });
    }

    std::shared_ptr<const topics::Directory::Nodes> nodes_of(std::string_view topic) const {
        const std::scoped_lock lock{mutex_};
        return has_stopped_ ? nullptr : directory_.subscribers(topic);
    }
    boost::asio::any_io_executor executor() const { return services_.current_executor(); }

private:
    struct Subscriber final : Registration::Entry {
        Subscriber(std::weak_ptr<Impl> o, std::string t) : owner(std::move(o)), topic(std::move(t)) {}
        void end() noexcept override {
            has_ended.store(true, std::memory_order_release);
            mailbox.end();
            if (const auto impl = owner.lock()) impl->unsubscribe(*this);
        }
        void wait() noexcept override {
            mailbox.end_and_wait();
            if (!handler) return;
            if (const auto impl = owner.lock()) const std::scoped_lock between_calls{impl->delivery_mutex_};
        }
        const std::weak_ptr<Impl> owner;
        const std::string topic;
        // One of these is set before the first message.
        Dispatcher::Handler handler;
        SinkMailbox mailbox;
        std::atomic<bool> has_ended{false};
    };
    using Subscribers = std::vector<std::shared_ptr<Subscriber>>;

    /// An async_publish under way. Its tells complete on one loop.
    struct Publication {
        Publication(std::size_t nodes, std::shared_ptr<detail::Completable<result<void>>> caller)
            : missing(nodes), complete(std::move(caller)) {}
        std::size_t missing;
        detail::Completer<result<void>> complete;
        Published published;
        result<void> outcome;
    };

    static Tell directory_tell(std::string_view manifest, std::string_view bytes) noexcept {
        return {.target_path = topic_directory_path,
                .manifest = manifest,
                .payload = payload_of(bytes),
                .priority = true};
    }

    void unsubscribe(const Subscriber& subscriber) {
        const std::scoped_lock lock{mutex_};
        const auto found = subscribers_.find(subscriber.topic);
        if (found == subscribers_.end()) return;
        auto shorter = std::make_shared<Subscribers>(*found->second);
        std::erase_if(*shorter, [&](const auto& one) { return one.get() == &subscriber; });
        if (!shorter->empty()) {
            found->second = std::move(shorter);
            return;
        }
        subscribers_.erase(found);
        directory_.set_subscribed(subscriber.topic, false);
        send_updates();
    }

    void deliver(const Delivery& message) {
        const std::string_view topic = message.path().substr(topic_prefix.size());
        std::unique_lock lock{mutex_};
        const auto found = subscribers_.find(topic);
        const auto list = found == subscribers_.end() ? nullptr : found->second;
        lock.unlock();
        if (!list) return services_.count("sharding.topics.dropped.unsubscribed");
        const std::scoped_lock delivering{delivery_mutex_};
        for (const auto& subscriber : *list) {
            if (has_stopped_ || subscriber->has_ended.load(std::memory_order_acquire)) continue;
            try {
                if (subscriber->handler)
                    subscriber->handler(message);
                else
                    subscriber->mailbox.put(message);
            } catch (...) {
                note_thrown(topic, what_of(std::current_exception()));
            }
        }
    }

    void on_member(const ClusterEvent& event) {
        const Member* const member = member_of(event);
        if (!member) return;
        directory_.set_self(services_.snapshot().self());
        if (std::holds_alternative<MemberRemoved>(event))
            directory_.remove_member(member->unique_address());
        else
            directory_.add_member(member->unique_address());
    }

    void on_update(const Delivery& message) {
        const auto update = topics::decode_update(message.text());
        if (!update || !message.from()) {
            services_.count("sharding.topics.dropped.malformed");
            return message.fail("the topic update is malformed");
        }
        if (message.manifest() == topic_goodbye_manifest)
            return directory_.on_goodbye(*message.from(), update->from);
        if (!directory_.on_update(*message.from(), *update))
            return message.fail("the sender is not a member here, or subscribes to too many topics");
        const std::string bytes = encode(topics::Update{directory_.instance(), update->from});
        static_cast<void>(message.reply(directory_tell(topic_update_manifest, bytes)));
    }

    void on_answer(const UniqueAddress& peer, std::uint64_t id, const result<Answer>& answer) {
        if (!answer && answer.error() == Errc::not_found) return directory_.on_absent(peer, id);
        const bool is_from_peer = answer && answer->from == peer;
        if (const auto ack = is_from_peer ? topics::decode_update(answer->payload.text()) : std::nullopt)
            return directory_.on_acknowledged(peer, id, ack->from);
        if (const auto now = runtime_now()) directory_.on_failed(peer, id, *now);
    }

    void send_updates() {
        const auto now = runtime_now();
        if (!now) return;
        for (const auto& send : directory_.take_sends(*now)) {
            const std::string bytes = encode(send.update);
            auto on_answer = directory_input([peer = send.to, id = send.id](Impl& self, const auto& answer) {
                self.on_answer(peer, id, answer);
            });
            // On the node's loop, also if a worker has subscribed.
            services_.ask(
                ActorAddress::of(send.to.address(), topic_directory_path).value(),
                directory_tell(topic_update_manifest, bytes), topic_update_timeout,
                detail::pending_completion<result<Answer>>(std::move(on_answer), services_.executor()));
        }
        const auto next = directory_.next_retry();
        if (next == std::exchange(retry_at_, next)) return;
        retry_.end();
        if (next)
            retry_ = services_.call_after(std::chrono::ceil<std::chrono::milliseconds>(*next - *now),
                                          directory_input([](Impl& self) { self.retry_at_.reset(); }));
    }

    /// Nothing once the node has ended.
    std::optional<Instant> runtime_now() const {
        std::optional<Instant> now;
        services_.with_runtime([&](net::Runtime& runtime) { now = runtime.monotonic_now(); });
        return now;
    }
    void count(const Published& published) const {
        services_.with_runtime([&](net::Runtime&) {
            published_->add();
            if (published.dropped != 0) dropped_->add(published.dropped);
        });
    }
    void note_thrown(std::string_view topic, const std::string& what) const {
        services_.count("sharding.topics.subscriber_failed");
        services_.log(LogLevel::Error, "sharding.subscriber.threw",
                      {{"topic", std::string{topic}}, {"error", what}});
    }
    Counter* counter(std::string_view name) const {
        Counter* found = nullptr;
        services_.with_runtime([&](net::Runtime& runtime) { found = &runtime.metrics().counter(name); });
        return found;
    }

    ClusterDaemonHandle& node_;
    const NodeServices services_;
    Counter* const published_ = counter("sharding.topics.published"); ///< valid inside with_runtime()
    Counter* const dropped_ = counter("sharding.topics.dropped.not_queued");
    Registration messages_, updates_;
    SubscriptionHandle members_;

    std::recursive_mutex delivery_mutex_; ///< held while subscribers without a mailbox run
    mutable std::mutex mutex_;
    std::atomic<bool> has_stopped_{false};
    topics::Directory directory_;
    std::map<std::string, std::shared_ptr<const Subscribers>, std::less<>> subscribers_;
    Registration retry_;
    std::optional<Instant> retry_at_;
};

Topics::Topics(std::shared_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}

result<Topics> Topics::start(ClusterDaemonHandle& node, std::optional<MailboxOptions> mailbox) {
    auto impl = std::make_shared<Impl>(node);
    if (auto ok = impl->start(std::move(mailbox)); !ok) return std::move(ok).error();
    return Topics{std::move(impl)};
}

Topics& Topics::operator=(Topics&& other) noexcept {
    if (this != &other) {
        if (impl_) impl_->stop();
        impl_ = std::move(other.impl_);
    }
    return *this;
}

Topics::~Topics() {
    if (impl_) impl_->stop();
}

result<Registration> Topics::subscribe(std::string_view topic, Dispatcher::Handler handler) {
    return impl_->subscribe(topic, std::move(handler), std::nullopt);
}

result<Registration> Topics::subscribe(std::string_view topic, Dispatcher::Handler handler,
                                       MailboxOptions mailbox) {
    return impl_->subscribe(topic, std::move(handler), std::move(mailbox));
}

result<Topics::Published> Topics::publish(std::string_view topic, const Tell& message) const {
    return impl_->publish(topic, message);
}

std::size_t Topics::subscribing_nodes(std::string_view topic) const {
    const auto nodes = impl_->nodes_of(topic);
    return nodes ? nodes->size() : 0;
}

boost::asio::any_io_executor Topics::StartPublish::executor() const { return impl->executor(); }

void Topics::StartPublish::start(const Tell& named,
                                 std::shared_ptr<detail::Completable<result<void>>> caller) const {
    impl->publish_when_room(named.target_path, named, std::move(caller));
}

} // namespace muster
