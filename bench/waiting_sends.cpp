// SPDX-License-Identifier: Apache-2.0
// The CPU time per message of a coroutine that awaits each send, beside one that calls tell() and awaits only
// after a refusal. The sender and the receiver are two nodes of this process, and both count. Prints one JSON
// line.
//
//     waiting_sends target=actors workers=1 messages=1000000 rounds=3
//
// target is actors, entities, handler or topic. token=deferred awaits that in place of use_awaitable.
#include "running_node.hpp"
#include "steps.hpp"

#include <boost/asio/co_spawn.hpp>
#include <ctime>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/topics.hpp>

namespace {

using namespace muster;
using namespace muster::bench;
namespace asio = boost::asio;

constexpr std::string_view program = "waiting_sends";
constexpr std::uint64_t keys = 1000;

struct Trade {
    static constexpr auto manifest = "trade";
    std::uint64_t price = 0;
    std::uint64_t size = 0;
};

struct Book : Actor<Book, Trade> {
    explicit Book(Countdown& countdown) : arrivals(countdown) {}
    void on(const Trade& /*trade*/) const { arrivals.finish_one(); }
    Countdown& arrivals;
};

struct PlainBook final : Entity {
    explicit PlainBook(Countdown& countdown) : arrivals(countdown) {}
    void receive(const Delivery& /*trade*/) override { arrivals.finish_one(); }
    Countdown& arrivals;
};

/// `tell(n)` says whether message n was queued, and `wait(n, token)` is its waiting form.
template <class Tell, class Wait>
struct Target {
    Tell tell;
    Wait wait;
};
template <class Tell, class Wait>
Target(Tell, Wait) -> Target<Tell, Wait>;

enum class Way : std::uint8_t { TellFirst, UseAwaitable, Deferred };

template <class AnyTarget>
asio::awaitable<void> send_all(const AnyTarget& target, Way way, std::uint64_t messages) {
    for (std::uint64_t n = 0; n < messages; ++n) {
        if (way == Way::TellFirst && target.tell(n)) continue;
        if (way == Way::Deferred) {
            auto send = target.wait(n, asio::deferred);
            const result<void> sent = co_await std::move(send);
            sent.value();
        } else {
            const result<void> sent = co_await target.wait(n, asio::use_awaitable);
            sent.value();
        }
    }
}

struct WaitingSends {
    explicit WaitingSends(const Options& options)
        : number(program, options),
          awaited(options.text("token", "use_awaitable") == "deferred" ? Way::Deferred : Way::UseAwaitable) {}

    template <class AnyTarget>
    double cpu_ns_per_message(const AnyTarget& target, Way way) {
        net::Runtime& loop = workers == 0 ? *sender.runtime : *sender.node.workers().front();
        const std::clock_t start = std::clock();
        std::future<void> sent;
        arrivals.run(messages, [&](std::uint64_t part) {
            if (part == 0)
                sent = asio::co_spawn(loop.executor(), send_all(target, way, messages), asio::use_future);
        });
        sent.get();
        return 1e9 * static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC /
               static_cast<double>(messages);
    }

    /// Reports the cheapest round of each way, after one that warms up.
    template <class AnyTarget>
    [[noreturn]] void compare(const AnyTarget& target) {
        cpu_ns_per_message(target, awaited);
        double told = HUGE_VAL;
        double waited = HUGE_VAL;
        for (std::size_t round = number("rounds", 3, 1, 1000); round > 0; --round) {
            told = std::min(told, cpu_ns_per_message(target, Way::TellFirst));
            waited = std::min(waited, cpu_ns_per_message(target, awaited));
        }
        fmt::print("{{\"tell_ns\":{:.1f},\"awaited_ns\":{:.1f},\"ratio\":{:.2f}}}\n", told, waited,
                   waited / told);
        std::fflush(stdout);
        _exit(0); // a leave would take longer than the measurement
    }

    void to_actors() {
        const auto host = Actors<Book>::start(receiver.node, {.name = "books"}, std::ref(arrivals)).value();
        const auto books = Actors<Book>::start_proxy(sender.node, {.name = "books"}).value();
        const Trade trade;
        compare(Target{[&](std::uint64_t n) { return books.tell(NumberKey{n % keys}, trade).has_value(); },
                       [&](std::uint64_t n, auto token) {
                           return books.async_tell(NumberKey{n % keys}, trade, patience, token);
                       }});
    }

    void to_entities() {
        const auto create = [this](const EntityStart& /*start*/) {
            return std::make_unique<PlainBook>(arrivals);
        };
        const auto host = Entities::start(receiver.node, {.name = "books"}, {.create = create}).value();
        const auto books = Entities::start_proxy(sender.node, {.name = "books"}).value();
        compare(Target{
            [&](std::uint64_t n) { return books.tell(NumberKey{n % keys}, bytes) == TellResult::Queued; },
            [&](std::uint64_t n, auto token) {
                return books.async_tell(NumberKey{n % keys}, bytes, patience, token);
            }});
    }

    void to_handler() {
        const auto handler = receiver.node.receive("/user/book", count_arrival()).value();
        const auto book = ActorAddress::of(receiver.node.address(), "/user/book").value();
        compare(
            Target{[&](std::uint64_t) { return sender.node.tell(book, bytes) == TellResult::Queued; },
                   [&](std::uint64_t, auto token) { return sender.node.async_tell(book, bytes, token); }});
    }

    void to_topic() {
        auto subscriber = Topics::start(receiver.node).value();
        const auto publisher = Topics::start(sender.node).value();
        const auto subscription = subscriber.subscribe("trades", count_arrival()).value();
        subscriber.async_subscribed("trades", patience, asio::use_future).get().value();
        compare(Target{
            [&](std::uint64_t) { return publisher.publish("trades", bytes).value().queued == 1; },
            [&](std::uint64_t, auto token) { return publisher.async_publish("trades", bytes, token); }});
    }

    Dispatcher::Handler count_arrival() {
        return [this](const Delivery& /*trade*/) { arrivals.finish_one(); };
    }

    const BoundedNumber number;
    const Way awaited;
    const std::size_t workers = number("workers", 1, 0, 1);
    const std::size_t messages = number("messages", 1'000'000, 1, 1'000'000'000);
    const muster::Tell bytes{.manifest = "trade", .payload = payload_of("0123456789abcdef")};
    Countdown arrivals;
    RunningNode receiver{workers};
    RunningNode sender{workers, receiver.node.address().port.value_or(0)};
};

} // namespace

int main(int argc, char** argv) {
    const Options options{program, argc, argv};
    const std::string target{options.text("target", "actors")};
    WaitingSends sends{options};
    if (target == "actors") sends.to_actors();
    if (target == "entities") sends.to_entities();
    if (target == "handler") sends.to_handler();
    if (target == "topic") sends.to_topic();
    fail(program, "target: use actors, entities, handler or topic");
}
