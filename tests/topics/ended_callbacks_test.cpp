// SPDX-License-Identifier: Apache-2.0
/// When an ended Registration releases what its callback has captured, for the node and for topics.
#include "../node/node_pair.hpp"
#include <muster/node/ownership_lease.hpp>
#include <muster/sharding/topics.hpp>

namespace muster::test {
namespace {

class EndedCallbacks : public NodePair {
protected:
    void SetUp() override {
        start([](RemoteAdapterConfig& config) { config.daemon.workers = 1; });
    }
    /// A callback for anything, which is in `*alive` until it is destroyed. That must happen on `loop`, if
    /// given.
    auto callback(const std::string& name, const net::Runtime* loop = nullptr) {
        alive->insert(name);
        const auto release = [names = alive, name, loop](void* /*nothing*/) {
            EXPECT_TRUE(!loop || loop->in_runtime_thread()) << name;
            names->erase(name);
        };
        return [capture = std::shared_ptr<void>{nullptr, release}](const auto&...) {};
    }
    /// The barrier before dlclose(): a task on the node's loop, then on its worker, then on the executor.
    void pass_barrier() {
        for (net::Runtime* loop : std::vector<net::Runtime*>{world[0].runtime, node(0).workers()[0]}) {
            bool has_run = false;
            loop->post([&has_run] { has_run = true; });
            ASSERT_TRUE(world.run_until([&] { return has_run; }));
        }
        poll();
    }

    using Names = std::set<std::string>;
    const std::shared_ptr<Names> alive = std::make_shared<Names>();
};

TEST_F(EndedCallbacks, AreReleasedOnTheirLoop) {
    const auto watched = node(1).receive(path, [](const Delivery&) {}).value();
    const net::Runtime* const loop = world[0].runtime;
    net::Runtime* const first_worker = node(0).workers()[0];
    const OwnershipLease lease{node(0)};
    const auto bystander = node(0).call_after(1h, callback("bystander"));
    node(0).call_after(1h, callback("detached")).detach();

    std::vector<Registration> all;
    all.push_back(node(0).call_after(1h, callback("timer", loop)));
    all.push_back(node(0).watch_node(node(1).unique_address(), callback("node", loop)));
    all.push_back(node(0).watch(worker(1), callback("actor", loop)));
    all.push_back(node(0).on_session_ended(callback("sessions", loop)));
    all.push_back(node(0).on_metadata(callback("metadata", loop)));
    all.push_back(lease.on_change(callback("lease", loop)));
    first_worker->post([&] {
        all.push_back(node(0).call_after(1h, callback("worker's timer", first_worker)));
        all.push_back(node(0).watch(worker(1), callback("worker's watch", first_worker)));
    });
    world.network.run_for(1s);
    all.push_back(lease.take_over(0, callback("claim", loop)));
    ASSERT_EQ(alive->size(), all.size() + 2);

    all.clear();
    pass_barrier();
    EXPECT_EQ(*alive, (Names{"bystander", "detached"}));
}

TEST_F(EndedCallbacks, OfHandlersAndSubscribersAreReleasedAfterTraffic) {
    Topics topics = Topics::start(node(0)).value();
    const MailboxOptions on_executor{.executor = context->get_executor()};
    const auto shared = topics.make_mailbox("shared", on_executor).value();
    std::vector<Registration> all;
    all.push_back(node(0).receive("/user/a", callback("handler")).value());
    all.push_back(node(0).receive("/user/b", callback("handler on worker"), on_worker()).value());
    all.push_back(node(0).receive("/user/c", callback("handler on executor"), on_executor).value());
    all.push_back(topics.subscribe("news", callback("subscriber")).value());
    all.push_back(topics.subscribe("news", callback("subscriber on worker"), on_worker()).value());
    all.push_back(topics.subscribe("news", callback("subscriber on executor"), on_executor).value());
    all.push_back(shared.subscribe("news", callback("shared mailbox")).value());
    const auto send = [&](std::size_t from) {
        for (const char* to : {"/user/a", "/user/b", "/user/c"}) node(from).tell_members(to, text("x"));
        topics.publish("news", text("x")).value();
    };
    send(1);
    node(0).workers()[0]->post([&] { send(0); });
    world.network.run_for(1s);

    all.clear();
    pass_barrier();
    EXPECT_EQ(*alive, Names{});
}

TEST_F(EndedCallbacks, AreNotKeptByTheCallOfASubscriberInAnotherMailbox) {
    Topics topics = Topics::start(node(0)).value();
    Registration ended = topics.subscribe("news", callback("subscriber")).value();
    const auto shared = topics.make_mailbox("shared", {.executor = context->get_executor()}).value();
    const auto end_other = [&](const Delivery&) {
        ended.end();
        EXPECT_EQ(*alive, Names{});
    };
    const auto caller = shared.subscribe("news", end_other).value();
    topics.publish("news", text("x")).value();
    world.network.run_for(1s);
    poll();
    EXPECT_FALSE(ended);
}

TEST_F(EndedCallbacks, OutliveTheirOwnCall) {
    Registration timer;
    timer = node(0).call_after(1ms, [&, capture = callback("timer")] {
        timer.end();
        EXPECT_EQ(*alive, Names{"timer"});
    });
    world.network.run_for(1s);
    EXPECT_EQ(*alive, Names{});
}

TEST_F(EndedCallbacks, MayOwnOtherRegistrations) {
    auto inner = std::make_shared<Registration>(node(0).on_session_ended(callback("inner")));
    auto middle = std::make_shared<Registration>(node(0).call_after(1h, [owned = std::move(inner)] {}));
    node(0).on_session_ended([owned = std::move(middle)](const SessionEnd&) {}).end();
    world[0].runtime->post([this] { EXPECT_EQ(*alive, Names{}); });
    pass_barrier();
}

TEST_F(EndedCallbacks, AreReleasedAtOnceAfterTheirOnlyCallOrTheirNode) {
    Registration timer = node(0).call_after(1ms, callback("timer"));
    Registration sessions = node(0).on_session_ended(callback("sessions"));
    world.network.run_for(1s);
    EXPECT_EQ(alive->size(), 2U);
    timer.end();
    EXPECT_EQ(*alive, Names{"sessions"});

    node(0).leave();
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    sessions.end();
    EXPECT_EQ(*alive, Names{});
}

} // namespace
} // namespace muster::test
