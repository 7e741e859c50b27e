// SPDX-License-Identifier: Apache-2.0
// The patterns of pattern.hpp between Actors, whose keys are their numbers. Prints one JSON line.
// It also takes the options of backend.hpp and of Wiring. With workers=0 the Actors run on the node's loop.
// pin=1 gives each node one core.
//
//     patterns pattern=pairs flight=1 nodes=2 tls=1              a round trip
//     patterns pattern=pairs flight=1 nodes=2 timed=1 payload=56 its percentiles, with 56 bytes each way
#include <charconv>

#include "backend.hpp"
#include "pattern.hpp"
#include "running_node.hpp"

namespace {

using namespace muster::bench;
using boost::asio::awaitable;
using Number = std::uint64_t;

constexpr std::size_t shards = 100;

Number number_of(std::string_view key) {
    Number number = 0;
    std::from_chars(key.data(), key.data() + key.size(), number);
    return number;
}

template <class T>
void check(const muster::result<T>& outcome) {
    if (!outcome) fail(Pattern::program, outcome.error().message());
}

template <class T>
const T& value_of(const muster::result<T>& outcome) {
    check(outcome);
    return *outcome;
}

template <class Self, class Message>
void tell(const muster::ActorsRef<Self>& actors, Number to, const Message& message) {
    if (!actors.tell(NumberKey{to}, message)) [[unlikely]]
        actors.async_tell(NumberKey{to}, message, patience,
                          [](const muster::result<void>& told) { check(told); });
}

struct Token {
    static constexpr auto manifest = "token";
    Number hops = 0, random = 0;
    void serialize(auto& archive, unsigned) { archive& hops& random; }
};
struct Serve {
    static constexpr auto manifest = "serve";
    Number asks = 0, partner = 0;
    void serialize(auto& archive, unsigned) { archive& asks& partner; }
};
struct Echo {
    static constexpr auto manifest = "echo";
    using Reply = Number;
    Number value = 0;
    void serialize(auto& archive, unsigned) { archive& value; }
};
struct Relay {
    static constexpr auto manifest = "relay";
    using Reply = Number;
    Number to = 0, value = 0;
    void serialize(auto& archive, unsigned) { archive& to& value; }
};

struct TimeAsks {
    static constexpr auto manifest = "time-asks";
    Number asks = 0, partner = 0;
    void serialize(auto& archive, unsigned) { archive& asks& partner; }
};
struct Ping {
    static constexpr auto manifest = "ping";
    using Reply = std::string;
    std::string bytes;
    void serialize(auto& archive, unsigned) { archive& bytes; }
};

struct Talker : muster::Actor<Talker, Token, Serve, Echo, Relay, TimeAsks, Ping> {
    explicit Talker(const Pattern* given) : pattern(*given) {}

    void on(Token token) {
        if (--token.hops == 0) return pattern.countdown.finish_one();
        const Number to = token.random == 0 ? next : draw_below(pattern.actors, token.random);
        tell(actors(), to, token);
    }
    Number on(Echo echo) const { return echo.value; }
    awaitable<Number> on(Relay relay) {
        const NumberKey to{relay.to};
        const Echo echo{relay.value};
        const auto reply = co_await actors().ask(to, echo, patience);
        co_return value_of(reply);
    }
    awaitable<void> on(Serve serve) {
        const Number flight = pattern.flight;
        Number random = serve.asks * flight + next;
        for (Number value = 0; value < serve.asks; ++value) {
            if (pattern.is_bank) {
                const NumberKey to{flight + draw_below(flight, random)};
                const Relay relay{2 * flight + draw_below(flight, random), value};
                const auto reply = co_await actors().ask(to, relay, patience);
                Pattern::expect(value_of(reply), value);
            } else {
                const NumberKey to{serve.partner};
                const Echo echo{value};
                const auto reply = co_await actors().ask(to, echo, patience);
                Pattern::expect(value_of(reply), value);
            }
        }
        pattern.countdown.finish_one();
    }
    std::string on(Ping ping) const { return std::move(ping.bytes); }
    awaitable<void> on(TimeAsks order) {
        const NumberKey to{order.partner};
        const Ping ping{std::string(pattern.number("payload", 1 << 20), 'x')};
        std::vector<double> seconds(order.asks);
        for (double& took : seconds) {
            const double start = seconds_now();
            const auto reply = co_await actors().ask(to, ping, patience);
            took = seconds_now() - start;
            Pattern::expect(value_of(reply).size(), ping.bytes.size());
        }
        pattern.report_round_trips(std::move(seconds));
        pattern.countdown.finish_one();
    }

    const Pattern& pattern;
    const Number next = (number_of(key()) + 1) % pattern.actors;
};

struct Grow {
    static constexpr auto manifest = "grow";
};
struct Sum {
    static constexpr auto manifest = "sum";
    Number value = 0;
    void serialize(auto& archive, unsigned) { archive& value; }
};

/// A child's key is its parent's with one more digit, and the root's is 1.
struct Branch : muster::Actor<Branch, Grow, Sum> {
    explicit Branch(const Pattern* given) : pattern(*given) {}

    void on(Grow) {
        if (number >= pattern.actors) return finish(number - pattern.actors);
        for (Number digit = 0; digit < Pattern::children; ++digit)
            tell(actors(), number * Pattern::children + digit, Grow{});
    }
    void on(Sum part) {
        sum += part.value;
        if (++parts == Pattern::children) finish(sum);
    }
    void finish(Number value) {
        passivate();
        if (number == 1) return pattern.finish_tree(value);
        tell(actors(), number / Pattern::children, Sum{value});
    }

    const Pattern& pattern;
    const Number number = number_of(key());
    Number sum = 0, parts = 0;
};

struct Library {
    void pass(Number actor, Number hops, Number seed) const { tell(talkers, actor, Token{hops, seed}); }
    void grow() const { tell(branches, 1, Grow{}); }
    void serve(Number client, Number asks) const {
        Number partner = pattern.flight + client;
        // Chance must not decide whether a single pair crosses between the nodes, or the workers.
        if (pattern.flight == 1 && (pattern.nodes == 2 || pattern.workers > 1))
            while (place_of(partner) == place_of(client)) ++partner;
        if (is_timed) return tell(talkers, client, TimeAsks{asks, partner});
        tell(talkers, client, Serve{asks, partner});
    }
    Number place_of(Number actor) const {
        const std::size_t shard = talkers.group().shard_of(NumberKey{actor});
        return pattern.nodes == 2 ? Number{talkers.group().runs(shard)} : shard % pattern.workers;
    }

    const Pattern& pattern;
    muster::Actors<Talker> talkers;
    muster::Actors<Branch> branches;
    const bool is_timed = pattern.options.number("timed", 0) != 0;
};

/// In shared memory.
struct Meeting {
    std::atomic<std::uint16_t> port;
    std::atomic<bool> has_second_settled;
};

[[noreturn]] void run_node(const Pattern& pattern, Meeting& meeting, Number index) {
    if (pattern.options.number("pin", 0) != 0) pin_to(static_cast<int>(index));
    while (index == 1 && meeting.port == 0) usleep(1000);
    RunningNode running{pattern.workers, meeting.port, make_runtime(Pattern::program, pattern.options),
                        Wiring::of(pattern.options)};
    meeting.port = *running.node.address().port;
    const auto options = [](const char* name) {
        return muster::ActorOptions{.name = name,
                                    .count = shards,
                                    .placement = muster::ShardPlacement::Balanced,
                                    .turn_timeout = patience};
    };
    const Library library{pattern,
                          muster::Actors<Talker>::start(running.node, options("talkers"), &pattern).value(),
                          muster::Actors<Branch>::start(running.node, options("branches"), &pattern).value()};
    while (index == 0 && pattern.nodes == 2 && !meeting.has_second_settled) usleep(1000);
    for (const muster::ShardGroup* group : {&library.talkers.group(), &library.branches.group()})
        while (shards_running(*group, shards) != shards / pattern.nodes) usleep(1000);
    if (index == 0)
        pattern.report(library);
    else
        meeting.has_second_settled = true;
    for (;;) pause();
}

} // namespace

int main(int argc, char** argv) {
    const Options options{Pattern::program, argc, argv};
    const Pattern pattern{options};
    if (options.number("timed", 0) != 0 && (pattern.name != "pairs" || pattern.flight != 1))
        fail(Pattern::program, "timed needs pattern=pairs and flight=1");
    Meeting& meeting = shared_by_all<Meeting>(Pattern::program);
    pattern.run([&](Number index) { run_node(pattern, meeting, index); });
}
