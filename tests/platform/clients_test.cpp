// SPDX-License-Identifier: Apache-2.0
// The Kubernetes and etcd clients against scripted servers: bad replies, tokens, throttling, pages, failover.
#include "../node/lease_support.hpp"
#include "platform/kubernetes/api_client.hpp"
#include "platform/support/blocking_loop.hpp"
#include "platform/support/json.hpp"
#include "scripted_server.hpp"
#include <atomic>
#include <fstream>
#include <future>
#include <gmock/gmock.h>
#include <muster/platform/lease.hpp>

namespace muster::platform {
namespace {

using namespace std::chrono_literals;
using test::ask;
using test::reply_with;
using test::ScriptedReply;
using test::ScriptedServer;
using testing::AllOf;
using testing::HasSubstr;

const std::string empty_etcd_reply = R"({"header":{"revision":"1"}})";

bool contains(const std::string& text, const std::string& part) {
    return text.find(part) != std::string::npos;
}

class StoreClient : public testing::Test {
protected:
    StoreClient() { set_secret("first"); }
    void set_secret(const std::string& text) const { std::ofstream{secret_file} << text << '\n'; }
    /// A failure is then reported at once: no operation goes on beyond the time to live.
    void without_retries() {
        options.monotonic = [now = Instant{}, step = options.time_to_live]() mutable { return now += step; };
    }
    KubernetesOptions kubernetes_at(const std::string& url) const {
        return {url, secret_file, "unused", "ns"};
    }
    std::shared_ptr<Lease> kubernetes_lease(const ScriptedServer& server) const {
        return make_kubernetes_lease(options, kubernetes_at(server.url())).value();
    }
    std::shared_ptr<Lease> etcd_lease(std::vector<std::string> urls, const std::string& user = {}) const {
        return make_etcd_lease(options,
                               {std::move(urls), {}, {}, {}, user, user.empty() ? "" : secret_file, "/"})
            .value();
    }
    result<std::vector<std::string>> pod_names(const ScriptedServer& server) const {
        const auto loop = BlockingLoop::create().value();
        kubernetes::ApiClient api{loop->runtime(),
                                  kubernetes::Access::load(kubernetes_at(server.url())).value()};
        std::vector<std::string> names;
        const auto keep = [&names](const boost::json::value& pod) {
            names.push_back(string_at(pod, "/name"));
        };
        const auto listed =
            loop->run(api.list(kubernetes::pods, "a=b", keep, loop->runtime().monotonic_now() + 60s));
        if (!listed) return listed.error();
        return names;
    }

    test::TemporaryDirectory directory;
    std::string secret_file = directory.file("secret");
    LeaseOptions options{"lease", "a:1", 120s, 30s, {}};
};

TEST_F(StoreClient, EveryBadReplyGetsAShortErrorThatNamesServerAndCause) {
    without_retries();
    const std::string ok = "HTTP/1.1 200 OK\r\n";
    const std::string block(0x10000, 'x');
    const std::vector<std::pair<ScriptedReply, std::string>> cases = {
        {{"", {}, false}, "closed before a reply"},
        {{"220 smtp\r\n", {}, true}, "not HTTP"},
        {{ok + "Content-Length: 9\r\n\r\n{", {}, false}, "truncated"},
        {{ok + "Content-Length: 99999999999\r\n\r\n", {}, true}, "body exceeds"},
        {{ok + "\r\n", block, false}, "body exceeds"},
        {{ok + "Transfer-Encoding: chunked\r\n\r\n", "10000\r\n" + block + "\r\n", false}, "body exceeds"},
        {{ok, "A: b\r\n", false}, "header exceeds"},
        {reply_with(200, "<html>" + block), "not a JSON object"},
        {reply_with(200, std::string(100'000, '[')), "not a JSON object"},
        {reply_with(200, R"({"metadata":7,"header":[]})"), "the reply is not"},
        {reply_with(302, "", "Location: /elsewhere\r\n"), "HTTP 302"},
        {reply_with(503, "a\nb" + block), "HTTP 503: a?b"}};
    for (const auto& [reply, cause] : cases) {
        const ScriptedServer server{reply};
        for (const auto& lease : {kubernetes_lease(server), etcd_lease({server.url()})}) {
            const LeaseAnswer answer = ask(*lease, &Lease::acquire);
            EXPECT_EQ(answer.outcome, LeaseOutcome::Failed) << cause;
            EXPECT_FALSE(answer.permanent) << cause;
            EXPECT_THAT(answer.reason(), AllOf(HasSubstr(server.url()), HasSubstr(cause)));
            EXPECT_LT(answer.reason().size(), 500U);
        }
    }
}

TEST_F(StoreClient, ASilentServerAndAnEndlessTrickleEndAtTheDeadline) {
    options.timeout = 100ms;
    const std::string chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
    for (const ScriptedReply& reply :
         {ScriptedReply{"", {}, true},
          ScriptedReply{chunked, "1;" + std::string(9000, 'x') + "\r\n \r\n", false}}) {
        const ScriptedServer server{reply};
        for (const auto& lease : {kubernetes_lease(server), etcd_lease({server.url()})})
            EXPECT_THAT(ask(*lease, &Lease::check).reason(), HasSubstr("timed out"));
    }
}

TEST_F(StoreClient, DestroyingALeaseCancelsItsRequestAndAnswersEveryOperationOnce) {
    options.timeout = 1h;
    std::promise<void> asked;
    const ScriptedServer server{[&asked](const std::string&) {
        asked.set_value();
        return ScriptedReply{"", {}, true};
    }};
    auto lease = etcd_lease({server.url()});
    test::Answers answers;
    lease->acquire(answers.done());
    lease->check(answers.done());
    asked.get_future().wait();
    lease.reset();
    EXPECT_EQ(answers.count(), 2);
    EXPECT_THAT(answers.wait().reason(), HasSubstr("cancelled"));
}

TEST_F(StoreClient, KubernetesReadsATokenAsPeopleSaveItAndKeepsItWhileTheFileIsEmpty) {
    const ScriptedServer server{[](const std::string&) { return reply_with(401, "{}"); }};
    set_secret("\xEF\xBB\xBF# of the test\r\nfirst \r");
    const auto lease = kubernetes_lease(server);
    ask(*lease, &Lease::check);
    set_secret("");
    ask(*lease, &Lease::check);
    ask(*lease, &Lease::check);
    ASSERT_EQ(server.requests().size(), 3U);
    for (const std::string& request : server.requests()) EXPECT_THAT(request, HasSubstr("Bearer first\r\n"));
}

TEST_F(StoreClient, KubernetesReadsTheTokenAgainAfter401) {
    std::atomic<bool> rotated = false;
    const ScriptedServer server{[&rotated](const std::string& request) {
        return reply_with(contains(request, rotated ? "Bearer second\r" : "Bearer first\r") ? 404 : 401,
                          "{}");
    }};
    const auto lease = kubernetes_lease(server);
    EXPECT_EQ(ask(*lease, &Lease::check).outcome, LeaseOutcome::NotHeld);
    rotated = true;
    const LeaseAnswer refused = ask(*lease, &Lease::check);
    EXPECT_TRUE(refused.permanent);
    EXPECT_THAT(refused.reason(), HasSubstr("rejects the token in " + secret_file));
    set_secret("second");
    EXPECT_EQ(ask(*lease, &Lease::check).outcome, LeaseOutcome::NotHeld);
    EXPECT_EQ(server.requests().size(), 4U);
}

TEST_F(StoreClient, KubernetesNamesTheMissingVerbAndResource) {
    const ScriptedServer server{reply_with(403, "{}")};
    EXPECT_THAT(pod_names(server).error().message(), HasSubstr(R"(verb "list" on the resource "pods")"));
}

TEST_F(StoreClient, KubernetesRepeatsAThrottledRequestAfterRetryAfter) {
    int replies = 0;
    const ScriptedServer server{[&replies](const std::string&) {
        return reply_with(++replies == 1 ? 429 : 404, "{}", "Retry-After: 1\r\n");
    }};
    const auto started = std::chrono::steady_clock::now();
    EXPECT_EQ(ask(*kubernetes_lease(server), &Lease::check).outcome, LeaseOutcome::NotHeld);
    EXPECT_GE(std::chrono::steady_clock::now() - started, 1s);
}

TEST_F(StoreClient, KubernetesSendsNothingWhileItIsThrottled) {
    without_retries();
    options.timeout = 10s;
    const ScriptedServer server{reply_with(429, "{}", "Retry-After: 30\r\n")};
    const auto lease = kubernetes_lease(server);
    for (int i = 0; i < 2; ++i) EXPECT_THAT(ask(*lease, &Lease::check).reason(), HasSubstr("throttles"));
    EXPECT_EQ(server.requests().size(), 1U);
}

TEST_F(StoreClient, KubernetesListsEveryPage) {
    const ScriptedServer server{[](const std::string& request) {
        return reply_with(200, contains(request, "labelSelector=a%3Db&limit=50&continue=x%2By ")
                                   ? R"({"items":[{"name":"b"}]})"
                                   : R"({"items":[{"name":"a"}],"metadata":{"continue":"x+y"}})");
    }};
    EXPECT_THAT(pod_names(server).value(), testing::ElementsAre("a", "b"));
}

TEST_F(StoreClient, KubernetesEndsAnEndlessList) {
    const ScriptedServer server{reply_with(200, R"({"items":[],"metadata":{"continue":"x"}})")};
    EXPECT_THAT(pod_names(server).error().message(), HasSubstr("more than 200 pages"));
}

TEST_F(StoreClient, KubernetesGetsDistinctValidObjectNames) {
    const ScriptedServer server{reply_with(404, "{}")};
    for (const char* const name : {"a-b.c", "A_b.c", "a_B.c"}) {
        options.name = name;
        ask(*kubernetes_lease(server), &Lease::check);
    }
    const auto requests = server.requests();
    ASSERT_EQ(requests.size(), 3U);
    EXPECT_THAT(requests[0], HasSubstr("/namespaces/ns/leases/a-b.c HTTP"));
    EXPECT_THAT(requests[1], testing::ContainsRegex("/leases/a-b\\.c-[0-9a-f]{16} HTTP"));
    EXPECT_NE(requests[1], requests[2]);
}

TEST_F(StoreClient, KubernetesTakesTheServerFromThePodsEnvironment) {
    ::setenv("KUBERNETES_SERVICE_HOST", "::1", 1);
    ::setenv("KUBERNETES_SERVICE_PORT", "x", 1);
    EXPECT_THAT(kubernetes::Access::load(kubernetes_at("")).error().message(), HasSubstr("https://[::1]:x"));
    ::unsetenv("KUBERNETES_SERVICE_HOST");
    ::unsetenv("KUBERNETES_SERVICE_PORT");
    EXPECT_THAT(kubernetes::Access::load(kubernetes_at("")).error().message(), HasSubstr("outside a pod"));
}

TEST_F(StoreClient, EtcdTransactionWithoutSucceededIsLost) {
    without_retries();
    const ScriptedServer server{reply_with(200, empty_etcd_reply)};
    EXPECT_THAT(ask(*etcd_lease({server.url()}), &Lease::acquire).reason(), HasSubstr("changed it first"));
}

TEST_F(StoreClient, EtcdMovesToTheNextEndpointAndStaysThere) {
    without_retries();
    const ScriptedServer degraded{reply_with(503, R"({"message":"no leader"})")};
    const ScriptedServer healthy{reply_with(200, empty_etcd_reply)};
    const auto lease = etcd_lease({degraded.url(), healthy.url()});
    for (int i = 0; i < 2; ++i) EXPECT_EQ(ask(*lease, &Lease::check).outcome, LeaseOutcome::NotHeld);
    EXPECT_EQ(degraded.requests().size(), 1U);
    EXPECT_THAT(ask(*etcd_lease({degraded.url(), degraded.url()}), &Lease::check).reason(),
                AllOf(HasSubstr("every endpoint failed"), HasSubstr("no leader")));
}

TEST_F(StoreClient, AnEtcdUserWorksWhileAuthenticationIsTurnedOnAndOff) {
    without_retries();
    std::atomic<bool> is_on{false};
    const ScriptedServer server{[&](const std::string& request) {
        if (contains(request, "/v3/auth/authenticate"))
            return is_on ? reply_with(200, R"({"header":{"revision":"1"},"token":"sesame"})")
                         : reply_with(400, R"({"message":"etcdserver: authentication is not enabled"})");
        if (contains(request, "sesame") == is_on) return reply_with(200, empty_etcd_reply);
        return reply_with(is_on ? 400 : 401, "{}");
    }};
    const auto lease = etcd_lease({server.url()}, "user");
    for (const bool wanted : {false, false, true, false}) {
        is_on = wanted;
        const LeaseAnswer answer = ask(*lease, &Lease::check);
        EXPECT_EQ(answer.outcome, LeaseOutcome::NotHeld) << answer.reason();
    }
}

const ScriptedReply learner = reply_with(400, R"({"message":"etcdserver: rpc not supported for learner"})");

TEST_F(StoreClient, EtcdPassesOverAnEndpointThatRefuses) {
    const ScriptedServer healthy{
        reply_with(200, R"({"header":{"revision":"1"},"token":"t","succeeded":true})")};
    for (const ScriptedReply& refusal :
         {learner, reply_with(401, "{}"), reply_with(403, "{}"), reply_with(412, "{}")})
        for (const char* const user : {"", "user"}) {
            const ScriptedServer refusing{refusal};
            const LeaseAnswer answer =
                ask(*etcd_lease({refusing.url(), healthy.url()}, user), &Lease::acquire);
            EXPECT_EQ(answer.outcome, LeaseOutcome::Held) << answer.reason();
        }
}

TEST_F(StoreClient, EtcdRefusalIsFinalOnlyWhenEveryEndpointHasGivenIt) {
    without_retries();
    const ScriptedServer first{learner};
    const ScriptedServer denying{reply_with(403, "{}")};
    const ScriptedServer degraded{reply_with(503, "{}")};
    const LeaseAnswer refused = ask(*etcd_lease({first.url(), denying.url()}), &Lease::probe);
    EXPECT_TRUE(refused.permanent);
    EXPECT_THAT(refused.reason(), AllOf(HasSubstr("learner"), HasSubstr("grant the user readwrite")));
    EXPECT_FALSE(ask(*etcd_lease({first.url(), degraded.url()}), &Lease::probe).permanent);
    EXPECT_FALSE(ask(*etcd_lease({degraded.url(), first.url()}), &Lease::probe).permanent);
}

TEST_F(StoreClient, ARequestIsRepeatedAfterAClosedConnectionOrAnErrorStatus) {
    for (const ScriptedReply& hiccup : {ScriptedReply{}, reply_with(500, "{}"), reply_with(504, "<html>")})
        for (const bool is_etcd : {false, true}) {
            int requests = 0;
            const ScriptedServer server{[&](const std::string&) {
                return ++requests == 1 ? hiccup : reply_with(is_etcd ? 200 : 404, empty_etcd_reply);
            }};
            const auto lease = is_etcd ? etcd_lease({server.url()}) : kubernetes_lease(server);
            EXPECT_EQ(ask(*lease, &Lease::check).outcome, LeaseOutcome::NotHeld);
        }
}

TEST_F(StoreClient, DestroyingALeaseEndsItsRetries) {
    options.timeout = options.time_to_live = 1h;
    std::promise<void> retried;
    int requests = 0;
    const ScriptedServer server{[&](const std::string&) {
        if (++requests == 3) retried.set_value();
        return reply_with(429, "{}");
    }};
    auto lease = etcd_lease({server.url()});
    test::Answers answers;
    lease->acquire(answers.done());
    retried.get_future().wait();
    lease.reset();
    // The answer comes long before the timeout. If the third reply had arrived, it may name that instead.
    EXPECT_THAT(answers.wait().reason(), testing::AnyOf(HasSubstr("cancelled"), HasSubstr("HTTP 429")));
}

TEST_F(StoreClient, ARecordsNameIsKnownBeforeTheStoreIsAsked) {
    const ScriptedServer server{reply_with(503, "{}")};
    EXPECT_EQ(kubernetes_lease(server)->record_identity().name, "ns/lease");
    EXPECT_EQ(etcd_lease({server.url()})->record_identity().name, "/lease");
    EXPECT_EQ(etcd_lease({server.url()})->record_identity().id, "");
}

TEST_F(StoreClient, EtcdLogsInAgainWhenItsTokenExpires) {
    std::atomic<int> valid = 1;
    const ScriptedServer server{[&valid](const std::string& request) {
        const std::string token = "t" + std::to_string(valid);
        if (contains(request, R"("password":"first")"))
            return reply_with(200, R"({"header":{"revision":"1"},"token":")" + token + "\"}");
        return reply_with(contains(request, "Authorization: " + token) ? 200 : 401, empty_etcd_reply);
    }};
    const auto lease = etcd_lease({server.url()}, "user");
    for (const int token : {1, 1, 2}) {
        valid = token;
        EXPECT_EQ(ask(*lease, &Lease::check).outcome, LeaseOutcome::NotHeld);
    }
    EXPECT_EQ(server.requests().size(), 6U);
}

TEST_F(StoreClient, EtcdPasswordExcludesTheByteOrderMarkAndTheLineEnd) {
    std::ofstream{secret_file} << "\xEF\xBB\xBF# two words\r\n";
    const ScriptedServer server{reply_with(200, R"({"header":{"revision":"1"},"token":"t"})")};
    EXPECT_EQ(ask(*etcd_lease({server.url()}, "user"), &Lease::check).outcome, LeaseOutcome::NotHeld);
    EXPECT_THAT(server.requests().at(0), HasSubstr(R"("password":"# two words")"));
}

TEST_F(StoreClient, EtcdNeverOverwritesAKeyThatIsNotALease) {
    const ScriptedServer server{reply_with(
        200,
        R"({"header":{"revision":"1"},"kvs":[{"create_revision":"1","mod_revision":"1","value":"e30="}]})")};
    const LeaseAnswer answer = ask(*etcd_lease({server.url()}), &Lease::acquire);
    EXPECT_TRUE(answer.permanent);
    EXPECT_THAT(answer.reason(), HasSubstr("not a muster lease"));
    EXPECT_EQ(server.requests().size(), 1U);
}

TEST_F(StoreClient, BadOptionsAreRefusedWithTheirCause) {
    const auto refusal = [this](const EtcdOptions& etcd) {
        return make_etcd_lease(options, etcd).error().message();
    };
    const std::vector<std::string> endpoints{"http://127.0.0.1:1"};
    EXPECT_THAT(refusal({}), HasSubstr("1 to 16 endpoints"));
    EXPECT_THAT(refusal({endpoints, "ca.pem"}), HasSubstr("must begin with https://"));
    EXPECT_THAT(refusal({endpoints, {}, {}, {}, "user"}), HasSubstr("both a user and a password file"));
    EXPECT_THAT(refusal({endpoints, {}, {}, {}, "user", directory.file("none")}), HasSubstr("No such file"));
    EXPECT_THAT(refusal({{"https://127.0.0.1:1"}, secret_file}), HasSubstr("cannot read CA certificates"));
    options.time_to_live = 0s;
    EXPECT_THAT(refusal({endpoints}), HasSubstr("time to live"));
}

} // namespace
} // namespace muster::platform
