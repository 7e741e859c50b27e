// SPDX-License-Identifier: Apache-2.0
/// A node names the application's mistakes, and claims no more about a failure than it knows.
#include "world.hpp"

#include "node/messaging/dead_letter_log.hpp"
#include <gmock/gmock.h>
#include <muster/cluster/sbr/provider.hpp>

namespace muster::test::mistakes_test {
namespace {

using ::testing::ElementsAre;

class Mistakes : public ::testing::Test, protected World {
protected:
    ActorAddress at_last(const std::string& path) const {
        return ActorAddress::of(address_of(2), path).value();
    }
    std::vector<std::string> paths_named_after(Duration time) {
        network.run_for(time);
        std::vector<std::string> paths;
        for (const LogRecord& record : nodes[2]->log->records())
            if (record.code == "node.tell.no_handler")
                paths.push_back(std::ranges::find(record.fields, "path", &LogField::name)->value);
        return paths;
    }
    void form() {
        for (std::size_t host = 0; host < 3; ++host) add_host();
        for (std::size_t host = 0; host < 3; ++host) start(host, config(host), nullptr);
        ASSERT_TRUE(run_until([&] { return agree(all()); }));
    }
};

TEST_F(Mistakes, EachPathWithoutAHandlerIsNamedOnceAMinute) {
    form();
    for (int i = 0; i < 1000; ++i) nodes[0]->node->tell(at_last("/user/job"), text(""));
    nodes[0]->node->tell(at_last("/sharding/stopped"), text(""));
    nodes[0]->node->async_ask(at_last("/user/asked"), text(""), 1s, [](const result<Answer>&) {});
    EXPECT_THAT(paths_named_after(1s), ElementsAre("/user/job"));
    nodes[2]->node->tell(at_last("/user/local"), text(""));
    EXPECT_THAT(paths_named_after(DeadLetterLog::interval), ElementsAre("/user/job", "/user/local"));
    nodes[0]->node->tell(at_last("/user/job"), text(""));
    EXPECT_THAT(paths_named_after(1s), ElementsAre("/user/job", "/user/local", "/user/job"));
}

TEST_F(Mistakes, ManyPathsWithoutAHandlerDoNotFloodTheLog) {
    form();
    for (int i = 0; i < 100; ++i) nodes[0]->node->tell(at_last("/user/" + std::to_string(i)), text(""));
    EXPECT_EQ(paths_named_after(1s).size(), DeadLetterLog::paths_max);
}

TEST_F(Mistakes, AnAskToARemovedNodeDoesNotClaimThatItsProcessHasEnded) {
    form();
    cut({hosts[0], hosts[1]}, {hosts[2]});
    std::optional<Error> error;
    nodes[0]->node->async_ask(at_last("/user/job"), text(""), 50s,
                              [&](const result<Answer>& reply) { error = reply.error(); });
    ASSERT_TRUE(run_until([&] { return error.has_value(); }));
    EXPECT_EQ(error->code, Errc::reset);
    EXPECT_THAT(error->advice, ::testing::HasSubstr("removed from the cluster"));
}

struct Undecided final : DowningProvider {
    std::string_view name() const noexcept override { return "undecided"; }
    std::chrono::milliseconds
    down_removal_margin(std::chrono::milliseconds configured) const noexcept override {
        return configured;
    }
    DowningDecision decide(const MembershipState&) const override { return DowningDecision::Stay; }
};

TEST_F(Mistakes, AProviderWithoutARemovalMarginIsNamedAtTheStart) {
    const auto warnings = [&](std::shared_ptr<Undecided> provider, std::chrono::seconds margin) {
        add_host();
        RemoteAdapterConfig settings = config(hosts.size() - 1);
        settings.daemon.sbr.reset();
        settings.daemon.downing_provider = std::move(provider);
        settings.daemon.cluster.down_removal_margin = margin;
        return start(hosts.size() - 1, std::move(settings)).log->count("node.downing_provider.no_margin");
    };
    EXPECT_EQ(warnings(std::make_shared<Undecided>(), 0s), 1U);
    EXPECT_EQ(warnings(std::make_shared<Undecided>(), 20s), 0U);
    EXPECT_EQ(warnings(nullptr, 0s), 0U);
}

} // namespace
} // namespace muster::test::mistakes_test
