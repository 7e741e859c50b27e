// SPDX-License-Identifier: Apache-2.0
// One end of a link as a node under run_service, with a node's usual flags. It is ready once it is Up.
// TO in `stream` is handler, handlers, entities or topic. It has these commands beside those of commands.hpp:
//
//     handlers                  starts the recipients of the stream to handlers, which has plain tells
//     entities host|proxy       starts the entity type
//     resize BYTES              resizes each entity's state, and reports how many already had that size
//     topic subscribe|publish   starts the topics
//
// Everything runs on the node's loop, as it does with the default of no workers.
#include <boost/asio/co_spawn.hpp>
#include <iostream>
#include <muster/config/service.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/version.hpp>
#include <thread>

#include "recipients.hpp"

namespace muster::bench::links {
namespace {

using boost::asio::awaitable;
using boost::asio::use_awaitable;

constexpr const char* stream_path = "/user/stream";
constexpr const char* ask_path = "/user/asks";
constexpr const char* topic_name = "stream";
constexpr std::size_t entity_count = 1000;
constexpr std::size_t handler_count = 1000;
constexpr std::chrono::seconds patience{60};
constexpr std::chrono::milliseconds pause_when_full{1};

std::string handler_path(std::size_t index) { return fmt::format("{}-{}", stream_path, index); }

void check(const auto& outcome) {
    if (!outcome) fail(outcome.error().message());
}

class MusterEnd {
public:
    explicit MusterEnd(config::Service& service) : node_(service.node()), runtime_(service.runtime()) {
        node_.receive(stream_path, stream_handler()).value().detach();
        node_.receive(ask_path, [](const Delivery& ask) { ask.reply("reply", payload_of("x")); })
            .value()
            .detach();
        node_.on_member_up([] { report(); });
    }

    void obey(Command command) {
        const std::string name = command.next();
        if (name == "status") return report_status();
        if (name == "target") return set_target(command.next());
        if (name == "asks") return spawn(ask(std::make_shared<Asks>(command)));
        if (name == "handlers") return start_handlers();
        if (name == "entities") return start_entities(command.next() == "host");
        if (name == "resize") return resize_states(command.next<std::size_t>());
        if (name == "topic") return start_topics(command.next() == "subscribe");
        if (name != "stream") command.refuse();

        const std::string to = command.next();
        std::string message(command.next<std::size_t>(), 'x');
        if (to == "handlers")
            spawn(stream_to_handlers(std::move(message)));
        else if (to == "entities")
            spawn(stream_to_entities(std::move(message)));
        else if (to == "handler" || to == "topic")
            spawn(stream(std::move(message), to == "topic"));
        else
            command.refuse();
        report();
    }

private:
    /// run_service destroys the coroutine before this object.
    void spawn(awaitable<void> work) {
        co_spawn(runtime_.executor(), std::move(work), [](const std::exception_ptr& thrown) {
            try {
                if (thrown) std::rethrow_exception(thrown);
            } catch (const std::exception& error) {
                fail(error.what());
            }
        });
    }

    Dispatcher::Handler stream_handler() {
        return [this](const Delivery& message) { reader_.read(message.text()); };
    }

    void report_status() const {
        bool runs_all_shards = documents_.has_value();
        for (std::size_t shard = 0; runs_all_shards && shard < documents_->group().count(); ++shard)
            runs_all_shards = documents_->group().runs(shard);
        report(fmt::format(R"({},"false_alarms":{},"runs_all_shards":{})", arrivals_.fields(), false_alarms_,
                           runs_all_shards));
    }

    void set_target(const std::string& host_port) {
        const Address& own = node_.address();
        target_ = Address::parse(fmt::format("{}://{}@{}", own.protocol, own.system, host_port)).value();
        report();
    }

    void start_handlers() {
        for (std::size_t i = 0; i < handler_count; ++i) {
            const auto reader = std::make_shared<StreamReader>(arrivals_);
            const auto read = [reader](const Delivery& message) { reader->read(message.text()); };
            node_.receive(handler_path(i), read).value().detach();
        }
        report();
    }

    /// Sticky shards stay on the first host until that leaves.
    void start_entities(bool is_host) {
        const ActorOptions options{.name = "documents", .placement = ShardPlacement::Sticky};
        auto started = is_host ? Actors<Document>::start(node_, options, &arrivals_)
                               : Actors<Document>::start_proxy(node_, options);
        documents_.emplace(std::move(started).value());
        report();
    }

    void start_topics(bool subscribes) {
        topics_.emplace(Topics::start(node_).value());
        if (!subscribes) return report();
        topics_->subscribe(topic_name, stream_handler()).value().detach();
        topics_->async_subscribed(topic_name, patience, [](const result<void>& subscribed) {
            check(subscribed);
            report();
        });
    }

    void resize_states(std::uint64_t bytes) {
        const auto sizes = std::make_shared<std::vector<std::uint64_t>>();
        const auto on_reply = [sizes, bytes](const result<std::uint64_t>& size) {
            check(size);
            sizes->push_back(*size);
            if (sizes->size() != entity_count) return;
            report(fmt::format(R"("unchanged":{})", std::count(sizes->begin(), sizes->end(), bytes)));
        };
        for (std::size_t key = 0; key < entity_count; ++key)
            documents_.value().async_ask(std::to_string(key), Resize{bytes}, patience, on_reply);
    }

    awaitable<void> ask(std::shared_ptr<Asks> asks) {
        const ActorAddress recipient = ActorAddress::of(target_, ask_path).value();
        const std::string message(asks->bytes, 'x');
        Instant due = runtime_.monotonic_now();
        for (std::size_t i = 0; i < asks->count; ++i) {
            node_.async_ask(recipient, text(message), asks->timeout,
                            [asks, sent = Clock::now()](const auto& reply) {
                                if (reply)
                                    asks->add_reply(Clock::now() - sent);
                                else
                                    asks->add_failure(reply.error().message());
                                if (asks->are_finished()) report(asks->fields());
                            });
            due += ask_interval;
            const result<void> slept = co_await runtime_.sleep_until(due);
            check(slept);
        }
    }

    awaitable<void> stream(std::string message, bool is_to_topic) {
        const ActorAddress recipient = ActorAddress::of(target_, stream_path).value();
        const Tell tell = text(message);
        for (MessageNumber number = 0;; ++number) {
            set_number(message, number);
            auto sending = is_to_topic ? topics_.value().async_publish(topic_name, tell, use_awaitable)
                                       : node_.async_tell(recipient, tell, use_awaitable);
            const result<void> sent = co_await std::move(sending);
            check(sent);
        }
    }

    /// Keeps the queue full, as a sender does that awaits nothing.
    awaitable<void> stream_to_handlers(std::string message) {
        std::vector<ActorAddress> recipients;
        recipients.reserve(handler_count);
        for (std::size_t i = 0; i < handler_count; ++i)
            recipients.push_back(ActorAddress::of(target_, handler_path(i)).value());
        for (MessageNumber count = 0;;) {
            set_number(message, count / handler_count);
            const TellResult told = node_.tell(recipients[count % handler_count], text(message));
            if (told == TellResult::Queued) {
                ++count;
                continue;
            }
            if (told != TellResult::Full) fail(fmt::format("a tell was refused: {}", to_string(told)));
            const Instant due = runtime_.monotonic_now() + pause_when_full;
            const result<void> slept = co_await runtime_.sleep_until(due);
            check(slept);
        }
    }

    awaitable<void> stream_to_entities(std::string message) {
        Chunk chunk{std::move(message)};
        for (MessageNumber count = 0;; ++count) {
            set_number(chunk.bytes, count / entity_count);
            const std::string key = std::to_string(count % entity_count);
            const result<void> sent =
                co_await documents_.value().async_tell(key, chunk, patience, use_awaitable);
            check(sent);
        }
    }

    Node& node_;
    net::Runtime& runtime_;
    Address target_;
    Arrivals arrivals_;
    StreamReader reader_{arrivals_};
    std::optional<Actors<Document>> documents_;
    std::optional<Topics> topics_;
    std::size_t false_alarms_ = 0;
    SubscriptionHandle events_ = node_.events().subscribe([this](const ClusterEvent& event) {
        const auto* unreachable = std::get_if<UnreachableMember>(&event);
        if (unreachable && unreachable->member.status() == MemberStatus::Up) ++false_alarms_;
    });
};

/// Does not return: the thread still reads, and a restart after a downing would hide that failure.
int serve(config::Service& service) {
    MusterEnd end{service};
    std::thread{[&runtime = service.runtime(), &end] {
        for (std::string line; std::getline(std::cin, line);)
            runtime.post([&end, line] { end.obey(Command{line}); });
        std::_Exit(EXIT_SUCCESS);
    }}.detach();
    std::_Exit(service.run());
}

} // namespace
} // namespace muster::bench::links

int main(int argc, char** argv) {
    namespace config = muster::config;
    return config::run_service(config::load_or_exit(argc, argv), muster::bench::links::serve);
}
