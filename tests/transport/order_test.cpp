// SPDX-License-Identifier: Apache-2.0
// Tells keep their order when a pair of nodes goes on from one connection to the next (wire.md, Both ways).
#include "harness.hpp"

#include <gmock/gmock.h>
#include <muster/sim/faults.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;

/// Two hosts. Nobody tells anything for so long that one ends the connection, while a tell is on its way
/// there.
class Succession : public testing::Test {
protected:
    struct Host {
        sim::HostId id;
        std::unique_ptr<sim::Runtime> runtime;
        Node node;
    };

    Succession() {
        for (Host* const host : {&a, &b}) {
            host->id = network.add_host({});
            host->runtime = network.make_runtime(host->id);
            TcpTransportOptions options;
            options.cluster_name = "test";
            options.listen_host = host == &a ? "10.0.0.1" : "10.0.0.2";
            options.association_idle_timeout = 300ms;
            host->node.transport = TcpClusterTransport::listen(*host->runtime, options).value();
            host->node.transport->start(host->node.handler, host->node.sink);
        }
        tell(a, b, "");
        run_until([&] { return b.node.sink->count() == 1; });
        tell(b, a, "first");
        run_until([&] { return a.node.sink->count() == 1; });
        // The goodbye of `a` is on its way, and so is this.
        run_until([&] { return a.runtime->metrics().value("transport.links.idle_closed") == 1; });
        set_delay_to_a(200ms);
        tell(b, a, "second");
        network.run_for(100us);
        set_delay_to_a(100us);
    }

    static void tell(Host& from, const Host& to, std::string text) {
        ASSERT_EQ(from.node.transport->tell(to.node.address(), Told{.text = std::move(text)}.tell()),
                  TellResult::Queued);
    }
    void run_until(const std::function<bool()>& condition) {
        ASSERT_TRUE(network.run_until(condition, network.now() + 20s));
    }
    void set_delay_to_a(Duration delay) { links->set(b.id, a.id, {.delay = {.min = delay, .max = delay}}); }
    std::vector<std::string> told_to_a() {
        run_until([&] { return a.node.sink->count() == 3; });
        std::vector<std::string> texts;
        for (const RemoteTellRecord& record : a.node.sink->records())
            texts.emplace_back(record.payload.text());
        return texts;
    }

    std::shared_ptr<sim::FaultyLinks> links = std::make_shared<sim::FaultyLinks>();
    sim::Network network{{.links = links}};
    Host a;
    Host b;
};

TEST_F(Succession, WhatThePeerSaidBeforeItDialledComesFirst) {
    run_until([&] { return b.runtime->metrics().value("transport.links.inbound") == 0; });
    tell(b, a, "third");
    EXPECT_THAT(told_to_a(), ElementsAre("first", "second", "third"));
}

TEST_F(Succession, WhatThePeerSaidBeforeItWasDialledAgainComesFirst) {
    tell(a, b, "");
    run_until([&] { return b.node.sink->count() == 2; });
    tell(b, a, "third");
    EXPECT_THAT(told_to_a(), ElementsAre("first", "second", "third"));
}

TEST_F(Succession, WhoIsQuarantinedMeanwhileIsNotHeard) {
    a.node.transport->quarantine(b.node.self(), false);
    network.run_for(1s);
    EXPECT_EQ(a.node.sink->count(), 1U) << "the first tell alone";
}

} // namespace
} // namespace muster::test
