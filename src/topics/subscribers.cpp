// SPDX-License-Identifier: Apache-2.0
#include "subscribers.hpp"

#include "base/ensure.hpp"
#include "base/what_of.hpp"
#include "net/application_calls.hpp"
#include "paths.hpp"
#include <algorithm>
#include <muster/sharding/topics.hpp>

namespace muster::topics {
namespace {

/// The owner behind the results of make_consumer(). Deliveries under way keep only the Consumer, so they do
/// not delay the end of its mailbox, after which its executor may be destroyed.
struct ConsumerUse {
    ConsumerUse() = default;
    ConsumerUse(const ConsumerUse&) = delete;
    ConsumerUse& operator=(const ConsumerUse&) = delete;
    ~ConsumerUse() { consumer->mailbox.end(); }

    const std::shared_ptr<Consumer> consumer = std::make_shared<Consumer>();
};

} // namespace

struct Subscribers::Subscriber final : Registration::Entry {
    Subscriber(std::weak_ptr<Subscribers> table, std::string name, TopicFilter::OnError report,
               Recipient recipient)
        : owner(std::move(table)), topic(std::move(name)), on_error(std::move(report)),
          handler(std::move(recipient.handler)), mailbox(std::move(recipient.mailbox)),
          queue(std::move(recipient.queue)), coroutine(std::move(recipient.coroutine)),
          consumer(recipient.consumer ? recipient.consumer->shared_from_this() : nullptr),
          consumer_use(std::move(recipient.consumer)) {}

    void end() noexcept override {
        if (has_ended.exchange(true, std::memory_order_acq_rel)) return;
        mailbox.end();
        if (coroutine) coroutine->end();
        if (queue) queue->close();
        if (const auto table = owner.lock()) table->remove(*this);
        consumer_use.reset();
    }
    void discard() noexcept override {
        if (const auto table = owner.lock()) table->warn_if_dropped(*this);
        end();
    }
    void wait() noexcept override {
        wait_for_on_error();
        mailbox.end_and_wait();
        if (coroutine) return coroutine->wait();
        if (!handler) return;
        if (consumer) return consumer->calls.drain();
        if (const auto table = owner.lock()) table->calls_.drain();
    }
    void keep_until_calls_end(const std::shared_ptr<void>& token) noexcept override {
        if (!coroutine) return wait();
        wait_for_on_error();
        coroutine->keep_until_calls_end(token);
    }
    void wait_for_on_error() const noexcept {
        if (const auto table = on_error ? owner.lock() : nullptr) table->error_calls_.drain();
    }

    const std::weak_ptr<Subscribers> owner;
    const std::string topic; ///< a pattern
    const TopicFilter::OnError on_error;
    const Dispatcher::Handler handler;
    const SinkMailbox mailbox;
    const std::shared_ptr<SubscriptionQueue> queue;
    const std::shared_ptr<detail::mail::CoroutineRecipient> coroutine;
    const std::shared_ptr<Consumer> consumer;
    std::shared_ptr<Consumer> consumer_use; ///< keeps the consumer's mailbox open
    std::atomic<bool> has_ended{false};
    std::atomic<bool> was_addressed{false}; ///< a message has arrived since `start`
    net::DroppedSubscriptions::Start start{};
    List::iterator place; ///< under the table's lock
};

template <class Callback, class Argument>
void Subscribers::call(const Subscriber& subscriber, const Callback& callback,
                       const Argument& argument) const {
    if (has_stopped_ || subscriber.has_ended.load(std::memory_order_acquire)) return;
    try {
        net::note_application_call();
        callback(argument);
    } catch (...) {
        services_.count("sharding.topics.subscriber_failed");
        services_.log(
            LogLevel::Error, "sharding.subscriber.threw",
            {{"topic", spelling_of(subscriber.topic)}, {"error", what_of(std::current_exception())}});
    }
}

Subscribers::Subscribers(NodeInternals services, std::shared_ptr<Holds> holds, OnChange on_change)
    : services_(std::move(services)), holds_(std::move(holds)), on_change_(std::move(on_change)) {}

result<std::shared_ptr<Consumer>> Subscribers::make_consumer(Dispatcher& dispatcher, std::string name,
                                                             const MailboxOptions& options) {
    const std::uint64_t id = ++last_consumer_;
    const auto handle = [weak = weak_from_this(), id](const Delivery& message) {
        if (const auto self = weak.lock()) self->on_consumed(id, message);
    };
    auto mailbox = dispatcher.make_mailbox(std::move(name), handle, options);
    if (!mailbox) return std::move(mailbox).error();

    const auto use = std::make_shared<ConsumerUse>();
    use->consumer->id = id;
    use->consumer->mailbox = *std::move(mailbox);
    use->consumer->gate = holds_->make_gate();
    return std::shared_ptr<Consumer>{use, use->consumer.get()};
}

result<Registration> Subscribers::add(const std::string& topic, TopicFilter::OnError on_error,
                                      Recipient recipient) {
    const auto subscriber =
        std::make_shared<Subscriber>(weak_from_this(), topic, std::move(on_error), std::move(recipient));
    std::unique_lock lock{mutex_};
    if (has_stopped_) return topics_stopped();
    if (filter_error_ && is_filter(topic)) return *filter_error_;
    if (topics_.size() == Topics::subscribed_max && !topics_.contains(topic))
        return Error{Errc::limit_reached, subject_of(topic),
                     "a node subscribes to at most " + std::to_string(Topics::subscribed_max) +
                         " topics and filters"};
    Topic& entry = topics_[topic];
    subscriber->place = entry.list.insert(entry.list.end(), subscriber);
    entry.audience.reset();
    if (subscriber->consumer) subscriber->consumer->gate->add_topic(key_of(topic));
    if (entry.list.size() == 1) {
        entry.gate = holds_->make_gate();
        entry.gate->add_topic(key_of(topic));
        filters_.add(topic);
        on_change_(topic, true);
    }
    lock.unlock();
    services_.with_runtime(
        [&](net::Runtime& runtime) { subscriber->start = net::DroppedSubscriptions::Start::now(runtime); });
    return Registration{subscriber};
}

/// The caller keeps `subscriber`, and the list keeps the others of the audience.
void Subscribers::remove(const Subscriber& subscriber) {
    const std::scoped_lock lock{mutex_};
    if (has_stopped_) return;
    const auto found = topics_.find(subscriber.topic);
    MUSTER_ENSURE(found != topics_.end() && !found->second.list.empty(), "a subscriber is removed once");
    found->second.list.erase(subscriber.place);
    found->second.audience.reset();
    if (subscriber.consumer) subscriber.consumer->gate->remove_topic(key_of(subscriber.topic));
    if (!found->second.list.empty()) return;
    found->second.gate->remove_topic(key_of(subscriber.topic));
    topics_.erase(found);
    filters_.remove(subscriber.topic);
    on_change_(subscriber.topic, false);
}

void Subscribers::warn_if_dropped(const Subscriber& subscriber) {
    if (has_stopped_ || subscriber.was_addressed) return;
    services_.with_runtime([&](net::Runtime& runtime) {
        dropped_.on_end_without_delivery(subscriber.start, runtime, subject_of(subscriber.topic));
    });
}

void Subscribers::set_filter_error(const std::optional<Error>& error) {
    std::unique_lock lock{mutex_};
    const bool was_set = std::exchange(filter_error_, error).has_value();
    if (was_set || !error) return;
    Some told = subscribers_in(topics_);
    lock.unlock();
    std::erase_if(told, [](const auto& subscriber) { return !is_filter(subscriber->topic); });
    if (told.empty()) return;

    services_.log(LogLevel::Error, "sharding.topics.filters_ignored",
                  {{"filter", spelling_of(told.front()->topic)},
                   {"subscriptions", std::to_string(told.size())},
                   {"error", error->message()}});
    const GateGuard guard{error_calls_}; // never closed
    for (const auto& subscriber : told) {
        if (subscriber->queue) subscriber->queue->report(*error);
        if (subscriber->on_error) call(*subscriber, subscriber->on_error, *error);
    }
}

const std::shared_ptr<const Subscribers::Audience>& Subscribers::audience_of(Topic& entry) {
    if (entry.audience) return entry.audience;

    auto audience = std::make_shared<Audience>();
    audience->gate = entry.gate;
    for (const auto& subscriber : entry.list) {
        subscriber->was_addressed = true;
        if (!subscriber->consumer) {
            (subscriber->handler ? audience->on_loop : audience->with_mailbox).push_back(subscriber);
            continue;
        }
        auto& group = audience->consumers[subscriber->consumer->id];
        if (!group) group = std::make_shared<Audience::OfConsumer>();
        group->consumer = subscriber->consumer;
        group->gate = subscriber->consumer->gate;
        (subscriber->coroutine ? group->coroutines : group->subscribers).push_back(subscriber);
    }
    return entry.audience = std::move(audience);
}

Subscribers::Audiences Subscribers::audiences_of(std::string_view topic) {
    Audiences all;
    const std::scoped_lock lock{mutex_};
    filters_.visit_entries(topics_, topic, [&all](Topic& entry) { all.push_back(audience_of(entry)); });
    return all;
}

void Subscribers::deliver(ReceivedTell tell, std::string_view plain_path) {
    const Audiences audiences = audiences_of(plain_path.substr(plain_front.size()));
    if (audiences.empty()) return services_.count("sharding.topics.dropped.unsubscribed");
    tell.target_path = plain_path;
    tell.target_tag = nullptr;

    for (auto at = audiences.begin(); at != audiences.end(); ++at) {
        const Audience& audience = **at;
        for (const auto& entry : audience.consumers) {
            const auto has_queued_it = [&](const auto& earlier) {
                return earlier->consumers.contains(entry.first);
            };
            if (std::any_of(audiences.begin(), at, has_queued_it)) continue;
            tell.gate = &entry.second->gate;
            entry.second->consumer->mailbox.put(services_.delivery(tell, plain_path));
        }
        tell.gate = &audience.gate;
        const Delivery message = services_.delivery(tell, plain_path);
        for (const auto& subscriber : audience.with_mailbox)
            if (!subscriber->has_ended.load(std::memory_order_acquire)) subscriber->mailbox.put(message);
        if (!audience.on_loop.empty()) call_handlers(audience.on_loop, calls_, message);
    }
}

void Subscribers::on_consumed(std::uint64_t consumer, const Delivery& message) {
    // Not the audiences: a call that blocks must not keep the ended subscribers of other mailboxes.
    boost::container::small_vector<std::shared_ptr<const Audience::OfConsumer>, 4> groups;
    for (const auto& audience : audiences_of(Topics::topic_of(message)))
        if (const auto found = audience->consumers.find(consumer); found != audience->consumers.end())
            groups.push_back(found->second);
    if (groups.empty()) return services_.count("sharding.topics.dropped.unsubscribed");

    for (const auto& group : groups) call_handlers(group->subscribers, group->consumer->calls, message);
    // Last, because no plain handler may run while a call is open.
    for (const auto& group : groups)
        for (const auto& subscriber : group->coroutines)
            if (!subscriber->has_ended.load(std::memory_order_acquire))
                subscriber->coroutine->open_call(message);
}

void Subscribers::call_handlers(const Some& subscribers, CallGate& calls, const Delivery& message) const {
    const GateGuard guard{calls}; // never closed
    for (const auto& subscriber : subscribers) call(*subscriber, subscriber->handler, message);
}

Subscribers::Some Subscribers::subscribers_in(const TopicMap<Topic>& topics) {
    Some all;
    for (const auto& [name, topic] : topics) all.insert(all.end(), topic.list.begin(), topic.list.end());
    std::ranges::stable_sort(all, {}, &Subscriber::topic);
    return all;
}

std::vector<std::shared_ptr<SubscriptionQueue>> Subscribers::queues() {
    std::unique_lock lock{mutex_};
    const Some all = subscribers_in(topics_);
    lock.unlock();
    std::vector<std::shared_ptr<SubscriptionQueue>> found;
    for (const auto& subscriber : all)
        if (subscriber->queue) found.push_back(subscriber->queue);
    return found;
}

void Subscribers::close_queues() noexcept {
    for (const auto& queue : queues()) queue->close();
}

void Subscribers::stop() noexcept {
    close_queues();
    decltype(topics_) ended;
    {
        const std::scoped_lock lock{mutex_};
        has_stopped_ = true;
        ended.swap(topics_);
        filters_ = {};
    }
    for (const auto& subscriber : subscribers_in(ended)) {
        subscriber->mailbox.end();
        if (subscriber->consumer) subscriber->consumer->mailbox.end();
    }
}

} // namespace muster::topics
