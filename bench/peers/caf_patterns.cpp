// SPDX-License-Identifier: Apache-2.0
// The patterns of pattern.hpp in CAF 0.17, with workers= scheduler threads. Prints one JSON line.
// sharing=1 replaces work stealing by work sharing, and deserialises on the network's thread.
// timeouts=1 gives each ask the timeout that it has in muster.
#include <caf/all.hpp>
#include <caf/io/all.hpp>

#include "../pattern.hpp"

namespace {

using namespace muster::bench;
using Number = std::uint64_t;
using Self = caf::event_based_actor;
using Handles = std::vector<caf::actor>;
using Token = caf::atom_constant<caf::atom("token")>;
using Serve = caf::atom_constant<caf::atom("serve")>;
using Echo = caf::atom_constant<caf::atom("echo")>;
using Relay = caf::atom_constant<caf::atom("relay")>;

/// One node. Its handles do not change once the nodes have exchanged them.
struct Library {
    void pass(Number actor, Number hops, Number seed) const {
        caf::anon_send(talkers[actor], Token::value, hops, seed);
    }
    void serve(Number client, Number asks) const { caf::anon_send(talkers[client], Serve::value, asks); }
    void grow() const { caf::anon_send(own_agent, caf::actor{}, Number{1}); }
    bool hosts(Number actor) const {
        if (pattern.nodes == 1) return true;
        Number state = actor * actor; // squared, so that the nodes of neighbours are unrelated
        return (pattern.actors == 2 ? actor : draw_below(2, state)) == index;
    }
    void adopt(const caf::actor& agent, const Handles& theirs) {
        other_agent = agent;
        for (Number actor = 0; actor < talkers.size(); ++actor)
            if (!hosts(actor)) talkers[actor] = theirs[actor];
    }

    const Pattern& pattern;
    const Number index;
    Handles talkers{};
    caf::actor own_agent{}, other_agent{};
    const caf::duration timeout = pattern.options.number("timeouts", 0) != 0
                                      ? caf::duration{std::chrono::seconds{100}}
                                      : caf::duration{caf::infinite};
};

void ask(Self* self, const Library* library, Number client, Number left, Number random) {
    const Pattern& pattern = library->pattern;
    if (left == 0) return pattern.countdown.finish_one();
    const Number flight = pattern.flight;
    const caf::actor& to = library->talkers[flight + (pattern.is_bank ? draw_below(flight, random) : client)];
    const Number last = 2 * flight + draw_below(flight, random);
    const auto on_reply = [=](Number value) {
        Pattern::expect(value, left);
        ask(self, library, client, left - 1, random);
    };
    if (pattern.is_bank)
        self->request(to, library->timeout, Relay::value, last, left).then(on_reply);
    else
        self->request(to, library->timeout, Echo::value, left).then(on_reply);
}

caf::behavior talker(Self* self, const Library* library, Number number) {
    const Number next = (number + 1) % library->pattern.actors;
    return {[=](Token, Number hops, Number random) {
                if (hops == 1) return library->pattern.countdown.finish_one();
                const Number to = random == 0 ? next : draw_below(library->pattern.actors, random);
                self->anon_send(library->talkers[to], Token::value, hops - 1, random);
            },
            [](Echo, Number value) { return value; },
            [=](Relay, Number to, Number value) {
                caf::response_promise promise = self->make_response_promise();
                self->request(library->talkers[to], library->timeout, Echo::value, value)
                    .then([promise](Number reply) mutable { promise.deliver(reply); });
                return promise;
            },
            [=](Serve, Number asks) {
                ask(self, library, number, asks, asks * library->pattern.flight + number);
            }};
}

struct Parts {
    Number sum = 0, count = 0;
};

caf::behavior branch(caf::stateful_actor<Parts>* self, const Library* library, const caf::actor& parent,
                     Number number) {
    const auto finish = [=](Number sum) {
        if (number == 1) return library->pattern.finish_tree(sum);
        self->anon_send(parent, sum);
    };
    if (number >= library->pattern.actors) {
        finish(number - library->pattern.actors);
        return {};
    }
    const auto handle = caf::actor_cast<caf::actor>(self);
    for (Number child = number * Pattern::children; child < (number + 1) * Pattern::children; ++child) {
        if (library->hosts(child))
            self->spawn(branch, library, handle, child);
        else
            self->anon_send(library->other_agent, handle, child);
    }
    return {[=](Number part) {
        self->state.sum += part;
        if (++self->state.count != Pattern::children) return;
        finish(self->state.sum);
        self->quit();
    }};
}

/// Spawns branches for the other node, and exchanges the handles with it.
caf::behavior agent(Self* self, Library* library) {
    return {[=](const caf::actor& parent, Number number) { self->spawn(branch, library, parent, number); },
            [=](const caf::actor& other, const Handles& theirs) {
                Handles own = library->talkers;
                library->adopt(other, theirs);
                return own;
            }};
}

void connect_to(std::uint16_t port, caf::actor_system& system, Library& library) {
    const auto refuse = [&](const caf::error& error) { fail(Pattern::program, system.render(error)); };
    const auto other = system.middleman().remote_actor("127.0.0.1", port);
    if (!other) refuse(other.error());
    const caf::scoped_actor self{system};
    self->request(*other, caf::infinite, library.own_agent, library.talkers)
        .receive([&](const Handles& theirs) { library.adopt(*other, theirs); }, refuse);
}

[[noreturn]] void run_node(const Pattern& pattern, std::atomic<std::uint16_t>& port, Number index) {
    caf::actor_system_config config;
    if (pattern.nodes == 2) config.load<caf::io::middleman>();
    config.set("logger.verbosity", caf::atom("quiet"));
    config.set("scheduler.max-threads", static_cast<long>(pattern.workers));
    if (pattern.options.number("sharing", 0) != 0)
        config.set("scheduler.policy", caf::atom("sharing")).set("middleman.workers", 0);
    caf::actor_system system{config};
    Library library{pattern, index, Handles(pattern.name == "skynet" ? 0 : pattern.actors)};
    for (Number actor = 0; actor < library.talkers.size(); ++actor)
        if (library.hosts(actor))
            library.talkers[actor] = system.spawn<caf::lazy_init>(talker, &library, actor);
    library.own_agent = system.spawn(agent, &library);
    if (index == 1) {
        const auto published = system.middleman().publish(library.own_agent, 0, "127.0.0.1");
        if (!published) fail(Pattern::program, system.render(published.error()));
        port = *published;
    } else {
        while (pattern.nodes == 2 && port == 0) usleep(1000);
        if (pattern.nodes == 2) connect_to(port, system, library);
        pattern.report(library);
    }
    for (;;) pause();
}

} // namespace

int main(int argc, char** argv) {
    const Options options{Pattern::program, argc, argv};
    const Pattern pattern{options};
    auto& port = shared_by_all<std::atomic<std::uint16_t>>(Pattern::program);
    pattern.run([&](Number index) { run_node(pattern, port, index); });
}
