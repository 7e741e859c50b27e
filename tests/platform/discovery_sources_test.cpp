// SPDX-License-Identifier: Apache-2.0
// The discovery sources against files and scripted servers. discovery.py runs nodes against real ones.
#include "../node/lease_support.hpp"
#include "platform/discovery/dns_search.hpp"
#include "platform/discovery/merged_lookup.hpp"
#include "platform/support/blocking_loop.hpp"
#include "scripted_name_server.hpp"
#include "scripted_server.hpp"
#include <fstream>
#include <gmock/gmock.h>
#include <latch>
#include <muster/platform/discovery.hpp>
#include <sys/stat.h>

namespace muster::platform {
namespace {

using namespace std::chrono_literals;
using test::DnsQuestion;
using test::ScriptedNameServer;
using testing::AllOf;
using testing::HasSubstr;
using Listed = std::vector<DiscoveredNode>;

class DiscoverySource : public testing::Test {
protected:
    DiscoverySource() { write("token"); }
    void write(const std::string& text) const { std::ofstream{file} << text; }

    Discovery::Nodes look_up(const std::string& source, const DiscoveryOptions& options = {}) const {
        const auto discovery = make_discovery(source, options).value();
        net::Runtime& runtime = loop->runtime();
        const Address self = Address::remote("akka.tcp", "test", own_host, 2551);
        return loop->run(discovery->lookup(runtime, self, runtime.monotonic_now() + timeout));
    }
    Discovery::Nodes look_up(const std::string& source, const ScriptedNameServer& server) const {
        return look_up(source, {.dns_servers = {server.address()}});
    }
    Discovery::Nodes pods(const test::ScriptedReply& reply, std::uint16_t port = 0) const {
        const test::ScriptedServer server{reply};
        return look_up("kubernetes:app=a",
                       {.port = port, .kubernetes = {server.url(), file, "unused", "ns"}});
    }
    static test::ScriptedReply pod_list(const std::string& items) {
        return test::reply_with(200, R"({"items":[)" + items + "]}");
    }

    test::TemporaryDirectory directory;
    std::string file = directory.file("nodes");
    std::unique_ptr<BlockingLoop> loop = BlockingLoop::create().value();
    std::string own_host = "127.0.0.1";
    Duration timeout = 60s;
};

TEST_F(DiscoverySource, AnInvalidSettingIsRefusedWithTheRightForm) {
    for (const auto& [source, advice] :
         {std::pair{"", "dns:NAME:PORT, srv:NAME"}, std::pair{"consul:a", "not \"consul:a\""},
          std::pair{"file:", "file:PATH"}, std::pair{"dns:a.test:", "with a port"},
          std::pair{"dns:a.test:0", "with a port"}, std::pair{"dns:a.test:70000", "with a port"},
          std::pair{"dns:127.0.0.1:1", "use a DNS name"}, std::pair{"srv:a..test", "use a DNS name"},
          std::pair{"srv:a.test:1", "use a DNS name"}, std::pair{"kubernetes: ", "label selector"}})
        EXPECT_THAT(make_discovery(source).error().message(),
                    AllOf(HasSubstr("discovery"), HasSubstr(advice)));
    for (const char* server : {"127.0.0.1", "ns.test:53"})
        EXPECT_EQ(make_discovery("srv:a.test", {.dns_servers = {server}}).error().subject,
                  "setting discovery-dns-server");
}

TEST_F(DiscoverySource, TheNameOfAKubernetesSourceIncludesTheNamespace) {
    const DiscoveryOptions options{.kubernetes = {"http://127.0.0.1:1", file, "unused", "shop"}};
    EXPECT_EQ(make_discovery("kubernetes:app=a", options).value()->name(), "kubernetes:shop/app=a");
}

TEST_F(DiscoverySource, OnlyKubernetesIsCurrentAndDnsIsNotComplete) {
    const DiscoveryOptions options{.kubernetes = {"http://127.0.0.1:1", file, "unused", "shop"}};
    EXPECT_EQ(make_discovery("kubernetes:app=a", options).value()->node_coverage(),
              DiscoveryCoverage::CompleteAndCurrent);
    EXPECT_EQ(make_discovery("file:" + file).value()->node_coverage(), DiscoveryCoverage::Complete);
    EXPECT_EQ(make_discovery("srv:a.test").value()->node_coverage(), DiscoveryCoverage::Partial);
}

TEST_F(DiscoverySource, AFileListsOneNodePerLine) {
    write("# nodes\n\n 127.0.0.1:1 # first\r\n[::1]:2\n\tNode.test:3");
    EXPECT_EQ(look_up("file:" + file).value(), (Listed{{"127.0.0.1", 1}, {"::1", 2}, {"node.test", 3}}));
    write("\xEF\xBB\xBF" + std::string{"127.0.0.1:1\r\n"});
    EXPECT_EQ(look_up("file:" + file).value(), (Listed{{"127.0.0.1", 1}}));
    write("# nodes\r127.0.0.1:1\r127.0.0.1:2 # second\r");
    EXPECT_EQ(look_up("file:" + file).value(), (Listed{{"127.0.0.1", 1}, {"127.0.0.1", 2}}));
    write("");
    EXPECT_EQ(look_up("file:" + file).value(), Listed{});
}

TEST_F(DiscoverySource, AMissingMalformedHugeOrEndlessFileIsAShortError) {
    std::string many;
    for (std::size_t i = 0; i <= Discovery::nodes_max; ++i) many += "a:1\n";
    for (const auto& [text, cause] : std::vector<std::pair<std::string, std::string>>{
             {"a:1\nb\n", "line 2"},
             {"a:1\r\n\r\rb", "line 4"},
             {"a:0", "use HOST:PORT"},
             {"a:1\n$(POD_NAME).x:1", "line 2"},
             {"127.0.0.:1", "line 1"},
             {"\xFF\xFE#", "not UTF-8"},
             {std::string(100'000, '\0') + ":1", "use HOST:PORT"},
             {many, "at most 4096 nodes"},
             {std::string(2'000'000, '#'), "only 1048576 are allowed"}}) {
        write(text);
        const std::string message = look_up("file:" + file).error().message();
        EXPECT_THAT(message, AllOf(HasSubstr(file), HasSubstr(cause)));
        EXPECT_LT(message.size(), 300U);
    }
    const std::string pipe = directory.file("pipe");
    EXPECT_EQ(look_up("file:" + pipe).error(), Errc::not_found);
    ASSERT_EQ(::mkfifo(pipe.c_str(), 0600), 0);
    EXPECT_THAT(look_up("file:" + pipe).error().message(), HasSubstr("not a regular file"));
}

TEST_F(DiscoverySource, PodsCountFromTheirAddressUntilTheyHaveEnded) {
    const auto reply = pod_list(R"(
        {"status": {"phase": "Pending"}},
        {"status": {"phase": "Pending", "podIP": "127.0.0.2"}},
        {"status": {"phase": "Running", "podIP": "127.0.0.3"}, "metadata": {"deletionTimestamp": "t"}},
        {"status": {"phase": "Failed", "podIP": "127.0.0.4"}, "metadata": {"deletionTimestamp": "t"}},
        {"status": {"phase": "Succeeded", "podIP": "127.0.0.5"}})");
    EXPECT_EQ(pods(reply).value(), (Listed{{"127.0.0.2", 2551}, {"127.0.0.3", 2551, true}}));
    EXPECT_EQ(pods(reply, 7).value().front().port, 7);
}

TEST_F(DiscoverySource, APodThatHasStartedStaysSoButAnotherAtItsAddressDoesNot) {
    const auto pod = [](const std::string& uid, const std::string& phase) {
        return pod_list(
            R"({"metadata": {"annotations": {"muster/unlisted-until-started": "true"}, "uid": ")" + uid +
            R"("}, "status": {"podIP": "127.0.0.2", "phase": ")" + phase + "\"}}");
    };
    const std::vector replies{pod("a", "Pending"), pod("a", "Running"), pod("a", "Pending"),
                              pod("a", "Pending"), pod("b", "Pending")};
    std::size_t served = 0;
    const test::ScriptedServer server{[&](const std::string&) { return replies.at(served++); }};
    const auto source =
        make_discovery("kubernetes:app=a", {.kubernetes = {server.url(), file, "unused", "ns"}}).value();

    net::Runtime& runtime = loop->runtime();
    const Address self = Address::remote("akka.tcp", "test", own_host, 2551);
    for (const bool has_never_started : {true, false, false, false, true})
        EXPECT_EQ(loop->run(source->lookup(runtime, self, runtime.monotonic_now() + timeout)).value(),
                  (Listed{{"127.0.0.2", 2551, false, has_never_started}}));
}

TEST_F(DiscoverySource, ANodeIsUnlistedForItselfWhileAnyAnnotatedPodAtItsAddressIsPending) {
    const auto reply = pod_list(R"(
        {"status": {"phase": "Running", "podIP": "127.0.0.2"}},
        {"status": {"phase": "Pending", "podIP": "127.0.0.2", "containerStatuses": [{"containerID": "c"}]},
         "metadata": {"annotations": {"muster/unlisted-until-started": "true"}}})");
    EXPECT_EQ(pods(reply).value(), Listed(2, {"127.0.0.2", 2551, false, false}));
    own_host = "127.0.0.2";
    EXPECT_EQ(pods(reply).value(), Listed(2, {"127.0.0.2", 2551, false, true}));
}

TEST_F(DiscoverySource, TheAdviceOnATerminatingPodNamesItAndTheCommandThatRemovesIt) {
    const test::ScriptedServer server{pod_list(R"(
        {"status": {"podIP": "127.0.0.2"}, "metadata": {"name": "shop-a", "deletionTimestamp": "t"}},
        {"status": {"podIP": "fd00::3"}, "metadata": {"name": "shop-b", "deletionTimestamp": "t"}})")};
    const auto source =
        make_discovery("kubernetes:app=a", {.kubernetes = {server.url(), file, "unused", "ns"}}).value();
    const auto at = [](const std::string& host) {
        return Address::parse("akka.tcp://test@" + host + ":2551").value();
    };
    net::Runtime& runtime = loop->runtime();
    ASSERT_TRUE(loop->run(source->lookup(runtime, at("127.0.0.1"), runtime.monotonic_now() + timeout)));
    EXPECT_THAT(source->advice_on_terminating(at("127.0.0.2")),
                HasSubstr("kubectl delete pod shop-a --namespace ns --force"));
    EXPECT_THAT(source->advice_on_terminating(at("[fd00::3]")), HasSubstr("pod shop-b is Terminating"));
}

TEST_F(DiscoverySource, ADualStackPodIsListedWithTheKindOfAddressThatThisNodeHas) {
    const auto reply =
        pod_list(R"({"status": {"podIP": "127.0.0.2", "podIPs": [{"ip": "127.0.0.2"}, {"ip": "::1"}]}})");
    EXPECT_EQ(pods(reply).value(), (Listed{{"127.0.0.2", 2551}}));
    own_host = "::1";
    EXPECT_EQ(pods(reply).value(), (Listed{{"::1", 2551}}));
}

TEST_F(DiscoverySource, AMalformedHugeOrEndlessPodListIsAShortError) {
    const std::string pod = R"({"status":{"podIP":"127.0.0.2"}})";
    std::string many = pod;
    for (std::size_t i = 0; i < Discovery::nodes_max; ++i) many += ',' + pod;
    for (const auto& [reply, cause] : std::vector<std::pair<test::ScriptedReply, std::string>>{
             {test::reply_with(200, "{}"), "no items"},
             {pod_list(pod + ",7"), "not an object"},
             {pod_list(R"({"status":{"podIP":")" + std::string(9000, 'x') + "\"}}"), "has the podIP"},
             {pod_list(many), "at most 4096 pods"},
             {test::reply_with(200, R"({"items":[],"metadata":{"continue":"on"}})"), "pages"},
             {{"HTTP/1.1 200 OK\r\n\r\n", std::string(0x10000, ' ')}, "body exceeds"}}) {
        const std::string message = pods(reply).error().message();
        EXPECT_THAT(message, AllOf(HasSubstr("list pods in namespace ns"), HasSubstr(cause)));
        EXPECT_LT(message.size(), 400U);
    }
}

const std::string loopback_v4{"\x7f\0\0\x02", 4};
const std::string loopback_v6 = std::string(15, '\0') + '\x01';

TEST_F(DiscoverySource, DnsListsBothKindsOfAddress) {
    const ScriptedNameServer server{
        [](const DnsQuestion& q) { return q.reply({q.type == DnsQuestion::a ? loopback_v4 : loopback_v6}); }};
    EXPECT_EQ(look_up("dns:a.test:9", server).value(), (Listed{{"127.0.0.2", 9}, {"::1", 9}}));
}

TEST_F(DiscoverySource, ANameWithoutAPortTakesThatOfTheNode) {
    const ScriptedNameServer server{
        [](const DnsQuestion& q) { return q.reply({q.type == DnsQuestion::a ? loopback_v4 : loopback_v6}); }};
    EXPECT_EQ(look_up("dns:a.test", server).value(), (Listed{{"127.0.0.2", 2551}, {"::1", 2551}}));
    EXPECT_EQ(make_discovery("dns:a.test").value()->name(), "dns:a.test");
}

TEST_F(DiscoverySource, ANameThatDoesNotExistIsAnEmptyAnswer) {
    const ScriptedNameServer server{
        [](const DnsQuestion& q) { return q.reply({}, DnsQuestion::no_such_name); }};
    EXPECT_EQ(look_up("dns:a.test:9", server).value(), Listed{});
    EXPECT_EQ(look_up("srv:a.test", server).value(), Listed{});
}

TEST_F(DiscoverySource, OnlyAFailureForTheOwnKindOfAddressFailsTheLookup) {
    const ScriptedNameServer server{[](const DnsQuestion& q) {
        return q.type == DnsQuestion::a ? q.reply({loopback_v4}) : q.reply({}, DnsQuestion::server_failure);
    }};
    EXPECT_EQ(look_up("dns:a.test:9", server).value(), (Listed{{"127.0.0.2", 9}}));
    own_host = "::1";
    EXPECT_THAT(look_up("dns:a.test:9", server).error().message(),
                HasSubstr("AAAA a.test at " + server.address()));
}

TEST(SearchList, OrdersItsCandidatesAsResolvConfSays) {
    using testing::ElementsAre;
    const auto list = dns::SearchList::parse(
        "domain old.test\n# search no.test\nsearch a.test.\tb.test\r\noptions edns0 ndots:2\n",
        "host.c.test");
    EXPECT_THAT(list.candidates("x.y"), ElementsAre("x.y.a.test", "x.y.b.test", "x.y"));
    EXPECT_THAT(list.candidates("x.y.z"), ElementsAre("x.y.z", "x.y.z.a.test", "x.y.z.b.test"));
    EXPECT_THAT(list.candidates("x."), ElementsAre("x"));
    EXPECT_THAT(list.candidates(std::string(250, 'x')), ElementsAre(std::string(250, 'x')));
    EXPECT_THAT(dns::SearchList::parse("", "host.c.test").candidates("x"), ElementsAre("x.c.test", "x"));
    EXPECT_THAT(dns::SearchList::parse("search .", "host.c.test").candidates("x"), ElementsAre("x"));
}

TEST(SearchList, GoesOnAfterAFailingDomainAndReportsItOnlyIfNoOtherHasTheName) {
    const ScriptedNameServer server{[](const DnsQuestion& q) {
        if (q.asks_for("broken")) return q.reply({}, DnsQuestion::server_failure);
        if (q.asks_for("closed")) return q.reply({}, DnsQuestion::refused);
        if (q.asks_for("good")) return q.type == DnsQuestion::a ? q.reply({loopback_v4}) : q.reply({});
        if (q.asks_for("later")) return q.reply({loopback_v6});
        return q.reply({}, DnsQuestion::no_such_name);
    }};
    const auto search = [&](std::vector<std::string> domains) {
        const std::array types{dns::RecordType::A, dns::RecordType::Aaaa};
        return dns::search(server.address(), {std::move(domains)}, "nodes", types,
                           std::chrono::steady_clock::now() + 60s);
    };
    const auto found = search({"broken.test", "closed.test", "none.test", "good.test", "later.test"});
    EXPECT_EQ(found.at(0).value(), (Listed{{"127.0.0.2", 0}}));
    EXPECT_EQ(found.at(1).value(), Listed{}) << "both kinds of address come from one domain";
    EXPECT_THAT(search({"none.test", "broken.test"}).at(0).error().message(), HasSubstr("nodes.broken.test"));
    EXPECT_EQ(search({"none.test"}).at(1).value(), Listed{});
}

class TwoSources : public DiscoverySource {
protected:
    using Function = MergedLookup::Functions::value_type;

    struct Gates {
        std::atomic<bool> was_called{false};
        std::latch first{1};
        std::latch others{1};
    };

    ~TwoSources() override { gates->others.count_down(); }
    static Function listing(const Discovery::Nodes& nodes) {
        return [nodes] { return nodes; };
    }
    /// The first call waits for `first`, and each later one for the end of the test.
    Function held(const Listed& nodes) const {
        return [shared = gates, nodes] {
            (shared->was_called.exchange(true) ? shared->others : shared->first).wait();
            return Discovery::Nodes{nodes};
        };
    }
    Discovery::Nodes merge(const Function& first, const Function& second) {
        return loop->run(lookup.run({first, second}, "own", loop->runtime().monotonic_now() + timeout));
    }

    const Function failing = listing(Error{Errc::not_found, "no record", {}});
    std::shared_ptr<Gates> gates = std::make_shared<Gates>();
    MergedLookup lookup{loop->runtime(), "the lookup"};
};

TEST_F(TwoSources, ListWhatEitherFindsAndFailOnlyIfNeitherFindsANode) {
    EXPECT_EQ(merge(failing, listing(Listed{})).error(), Errc::not_found);
    const Listed all{{"own", 1}, {"a", 1}, {"b", 1}};
    Listed found;
    for (int round = 0; round < 100 && found != all; ++round) // a busy machine may delay either thread
        found = merge(listing(Listed{all[0], all[1]}), listing(Listed{all[2], all[0]})).value();
    EXPECT_EQ(found, all);
}

TEST_F(TwoSources, DoNotWaitForASlowOneAndKeepItsLastAnswerWhileItIsAskedAgain) {
    const Function quick = listing(Listed{{"a", 1}});
    const Function slow = held({{"b", 1}});
    EXPECT_EQ(merge(quick, slow).value(), (Listed{{"a", 1}}));
    gates->first.count_down();
    EXPECT_EQ(merge(failing, slow).value(), (Listed{{"b", 1}}));
    EXPECT_EQ(merge(quick, slow).value(), (Listed{{"a", 1}, {"b", 1}}));
    timeout = 50ms;
    EXPECT_FALSE(merge(failing, slow)) << "an earlier answer must not hide an outage";
}

TEST_F(TwoSources, AnswerBeforeTheDeadlineWhileOneHangs) {
    timeout = 740ms; // less than the wait of an answer with this node alone
    const Instant deadline = loop->runtime().monotonic_now() + timeout;
    EXPECT_EQ(merge(held({}), listing(Listed{{"own", 1}})).value(), (Listed{{"own", 1}}));
    EXPECT_TRUE(loop->runtime().monotonic_now() < deadline) << "the node would discard the answer";
    gates->first.count_down();
}

TEST_F(TwoSources, AskOneThatFindsNothingAgainWhileTheOtherHangs) {
    const auto calls = std::make_shared<std::atomic<int>>(0);
    const auto late = [calls] { return Discovery::Nodes{++*calls == 1 ? Listed{} : Listed{{"a", 1}}}; };
    EXPECT_EQ(merge(held({}), late).value(), (Listed{{"a", 1}}));
    gates->first.count_down();
}

TEST_F(DiscoverySource, SrvTargetsAreResolvedUnlessThisNodeAdvertisesAName) {
    const auto target = [](char port, const std::string& name) {
        return std::string(5, '\0') + port + name + '\0';
    };
    const ScriptedNameServer server{[&](const DnsQuestion& q) {
        if (q.type == DnsQuestion::srv)
            return q.reply({target(7, "\3pod\4test"), target(8, "\4gone\4test"), target(9, "")});
        return q.asks_for("gone") ? q.reply({}, DnsQuestion::no_such_name) : q.reply({loopback_v4});
    }};
    EXPECT_EQ(look_up("srv:_m._tcp.test", server).value(), (Listed{{"127.0.0.2", 7}}));
    own_host = "pod.test";
    EXPECT_EQ(look_up("srv:_m._tcp.test", server).value(), (Listed{{"pod.test", 7}, {"gone.test", 8}}));
}

TEST_F(DiscoverySource, AnSrvTargetThatFailsStaysListedByItsNameAndHidesNoOther) {
    const auto target = [](char port, const std::string& name) {
        return std::string(5, '\0') + port + name + '\0';
    };
    const ScriptedNameServer server{[&](const DnsQuestion& q) {
        if (q.type == DnsQuestion::srv)
            return q.reply({target(7, "\4sick\4test"), target(0, "\3pod\4test"), target(8, "\3pod\4test")});
        return q.asks_for("sick") ? q.reply({}, DnsQuestion::server_failure) : q.reply({loopback_v4});
    }};
    EXPECT_EQ(look_up("srv:_m._tcp.test", server).value(), (Listed{{"sick.test", 7}, {"127.0.0.2", 8}}));
}

TEST_F(DiscoverySource, AMalformedOrMissingDnsReplyIsAnError) {
    timeout = 200ms;
    const std::vector<ScriptedNameServer::Script> scripts{
        [](const DnsQuestion&) { return std::string{}; },
        [](const DnsQuestion&) { return std::string(1000, '\xff'); },
        [](const DnsQuestion& q) {
            return q.reply({loopback_v6, loopback_v6}).substr(0, q.bytes.size() + 20);
        },
        [](const DnsQuestion& q) { // the name of the record points at itself
            std::string reply = q.reply({loopback_v6});
            reply[q.bytes.size() + 1] = static_cast<char>(q.bytes.size());
            return reply;
        }};
    for (const auto& script : scripts) {
        const ScriptedNameServer server{script};
        for (const char* source : {"dns:a.test:9", "srv:a.test"}) {
            const auto answer = look_up(source, server);
            ASSERT_TRUE(answer.has_error()) << source << ' ' << &script - scripts.data();
            EXPECT_THAT(answer.error().message(), HasSubstr("a.test"));
        }
    }
}

} // namespace
} // namespace muster::platform
