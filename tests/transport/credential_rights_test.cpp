// SPDX-License-Identifier: Apache-2.0
// What a peer may do with its credentials: the roles and the data center that it may claim, and the kinds
// that neighbouring steps of a migration take.
#include "../tls/pki.hpp"
#include "harness.hpp"
#include <algorithm>
#include <gmock/gmock.h>
#include <muster/cluster/protocol/config_compat.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using Shared = std::shared_ptr<const tls::Credentials>;

class CredentialRights : public TransportTest {
protected:
    TcpTransportOptions with(const Shared& credentials, const Shared& also_takes = nullptr) {
        TcpTransportOptions o = options();
        o.tls.mode = Tls::Require;
        o.tls.credentials = credentials;
        o.tls.also_takes = also_takes;
        return o;
    }
    TcpTransportOptions bounded(TcpTransportOptions o) {
        o.tls.role_uri = "muster-role:{role}";
        o.tls.data_center_uri = "muster-dc:{dc}";
        return o;
    }
    /// Whether a Join of `joiner` with these roles reaches the node behind `member`.
    bool joins(Node& joiner, Node& member, std::vector<std::string> roles) {
        const std::size_t refusals = refused_.size();
        const auto joins_seen = [&] {
            return std::ranges::count_if(member.handler.messages, [](const auto& m) {
                return std::holds_alternative<Join>(m.message);
            });
        };
        const auto before = joins_seen();
        member.handler.acquainted.insert(joiner.address()); // a stranger's answer has one second, and no more
        const Join join{joiner.self(), std::move(roles), {}};
        const auto is_answered = [&] { return joins_seen() > before || refusal(joiner, refusals); };
        for (int attempt = 0; attempt < 10 && !is_answered(); ++attempt) { // messages are sent at best effort
            joiner.transport->send(member.address(), join);
            run_until(is_answered, 5s);
        }
        EXPECT_TRUE(is_answered());
        return joins_seen() > before;
    }
    bool refusal(const Node& joiner, std::size_t already) {
        refused_.clear();
        for (const auto& m : joiner.handler.messages)
            if (const auto* const r = std::get_if<JoinRefused>(&m.message)) refused_.push_back(r->reason);
        return refused_.size() > already;
    }
    bool reaches(Node& from, Node& to) {
        const std::size_t messages = to.handler.messages.size();
        from.transport->send(to.address(), Heartbeat{from.address(), 1, 0});
        return run_until([&] { return to.handler.messages.size() > messages; }, 5s);
    }

    Folder folder_;
    Authority authority_{folder_};
    const Shared secrets_ = secrets(folder_, "one " + secret_of('1'));
    std::vector<std::string> refused_; ///< what the joiner was told
};
INSTANTIATE_TEST_SUITE_P(On, CredentialRights, testing::ValuesIn(backends()), backend_name);

} // namespace

TEST_P(CredentialRights, GiveAJoinerTheRolesAndTheDataCenterOfItsCertificate) {
    const Shared named = authority_.credentials(
        "named",
        {.names = {"IP:127.0.0.1", "URI:muster-role:web", "URI:muster-role:team%20a", "URI:muster-dc:eu"}});
    for (const SameHost same_host : {SameHost::Off, SameHost::Auto})
        for (const bool member_dials : {false, true}) {
            TcpTransportOptions o = with(named);
            o.same_host = same_host;
            auto member = node(bounded(o));
            auto joiner = node(o);
            refused_.clear();
            EXPECT_TRUE(!member_dials || reaches(*member, *joiner));
            EXPECT_TRUE(joins(*joiner, *member, {"dc-eu", "team a", "web"}));
            EXPECT_TRUE(joins(*joiner, *member, {"dc-eu"})) << "fewer are no claim";
            EXPECT_FALSE(joins(*joiner, *member, {"admin", "dc-eu", "web"}));
            EXPECT_THAT(refused_.back(),
                        testing::AllOf(HasSubstr("\"admin\""), HasSubstr("muster-role:admin")));
            EXPECT_TRUE(logged_about("transport.join.refused", "muster-role:admin"));
            EXPECT_FALSE(joins(*joiner, *member, {"dc-us", "web"}));
            EXPECT_THAT(refused_.back(), testing::AllOf(HasSubstr("\"us\""), HasSubstr("muster-dc:us")));
            EXPECT_FALSE(joins(*joiner, *member, {"web"})) << "that is data center default";
            EXPECT_TRUE(reaches(*joiner, *member)) << "the link stays";
            stop(*joiner);
            stop(*member);
        }
    EXPECT_GE(metric("transport.tls.joins.refused"), 12);
}

TEST_P(CredentialRights, OfASecretAreNoRoles) {
    const Shared named = authority_.credentials("named", {.names = {"IP:127.0.0.1", "URI:muster-role:web"}});
    TcpTransportOptions o = with(named, secrets_);
    o.tls.role_uri = "muster-role:{role}";
    auto member = node(o);
    auto joiner = node(with(secrets_, named));
    EXPECT_FALSE(joins(*joiner, *member, {"dc-default", "web"}));
    EXPECT_THAT(refused_.back(), HasSubstr("no certificate"));
    stop(*joiner);
    stop(*member);
}

TEST_P(CredentialRights, MayBeChangedStepByStep) {
    const Shared certificates = authority_.credentials("node");
    const std::array<TcpTransportOptions, 4> steps{with(secrets_), with(secrets_, certificates),
                                                   with(certificates, secrets_), with(certificates)};
    for (std::size_t i = 0; i + 1 < steps.size(); ++i) {
        auto before = node(steps[i]);
        auto after = node(steps[i + 1]);
        EXPECT_TRUE(reaches(*before, *after)) << i;
        EXPECT_TRUE(reaches(*after, *before)) << i;
        stop(*before);
        stop(*after);
    }
    EXPECT_EQ(metric("transport.tls.refused"), 0);
    auto first = node(steps.front());
    auto last = node(steps.back());
    first->transport->send(last->address(), Heartbeat{first->address(), 1, 0});
    last->transport->send(first->address(), Heartbeat{last->address(), 1, 0});
    EXPECT_TRUE(run_until([&] { return metric("transport.tls.refused") > 1; }));
    EXPECT_TRUE(first->handler.messages.empty() && last->handler.messages.empty());
    stop(*first, 100ms);
    stop(*last, 100ms);
}

/// Where links are still plain nobody else would notice.
TEST(CredentialKinds, AreComparedWhenANodeJoins) {
    const Folder folder;
    const Authority authority{folder};
    const Shared certificates = authority.credentials("node");
    const Shared known = secrets(folder, "one " + secret_of('1'));
    const auto compat = [](const Shared& says, const Shared& also_takes) {
        TlsOptions tls;
        tls.mode = says ? Tls::Accept : Tls::Off;
        tls.credentials = says;
        tls.also_takes = also_takes;
        ConfigCompat own = ConfigCompat::cluster("none");
        for (const auto& [key, value] : tls.join_settings()) {
            own.set(key, value);
            own.require(key, KeyPresence::BothHave);
        }
        return own;
    };
    const std::array<ConfigCompat, 4> steps{compat(known, nullptr), compat(known, certificates),
                                            compat(certificates, known), compat(certificates, nullptr)};
    const ConfigCompat off = compat(nullptr, nullptr);
    for (std::size_t i = 0; i < steps.size(); ++i) {
        EXPECT_EQ(steps[i].check(off.required_digests()).check, ConfigCheck::Compatible);
        EXPECT_EQ(off.check(steps[i].required_digests()).check, ConfigCheck::Compatible);
        for (std::size_t j = 0; j < steps.size(); ++j) {
            const auto outcome = steps[i].check(steps[j].required_digests());
            const bool are_neighbours = i + 1 >= j && j + 1 >= i;
            EXPECT_EQ(outcome.check == ConfigCheck::Compatible, are_neighbours) << i << " and " << j;
            for (const std::string& key : outcome.conflicts)
                EXPECT_THAT(key, HasSubstr("transport.tls.takes-"));
        }
    }
}

TEST(TlsNames, ThatCannotWorkAreRefusedByTheirSetting) {
    const Folder folder;
    const Authority authority{folder};
    TcpTransportOptions good;
    good.cluster_name = "test";
    good.tls.mode = Tls::Require;
    good.tls.credentials = authority.credentials("node", {.names = {"IP:127.0.0.1", "URI:muster-role:web"}});
    good.tls.role_uri = "muster-role:{role}";
    EXPECT_TRUE(good.validate());
    const auto refused = [&good](const auto& change, const std::string& setting, const std::string& why) {
        TcpTransportOptions o = good;
        change(o.tls);
        const auto checked = o.validate();
        ASSERT_FALSE(checked) << why;
        EXPECT_THAT(checked.error().message(),
                    testing::AllOf(HasSubstr("setting tls." + setting), HasSubstr(why)));
    };
    const Shared known = secrets(folder, "one " + secret_of('1'));
    refused([](TlsOptions& o) { o.role_uri = "muster-role:web"; }, "role_uri", "pattern has no {role}");
    refused([](TlsOptions& o) { o.data_center_uri = "dc:{role}"; }, "data_center_uri",
            "{role} is not a valid placeholder");
    refused([](TlsOptions& o) { o.certificate_uri = "muster://{hots}"; }, "certificate_uri", "{hots} is no");
    refused([](TlsOptions& o) { o.mode = Tls::Prefer; }, "role_uri", "tls = require");
    refused([](TlsOptions& o) { o.plain_on_same_host = true; }, "role_uri", "plain_on_same_host");
    refused([&](TlsOptions& o) { o.also_takes = o.credentials; }, "also_takes", "the other kind");
    refused([&](TlsOptions& o) { o.credentials = known; }, "role_uri", "a secret carries no names");

    const auto claim = [&good](std::vector<std::string> roles, const std::string& pattern) {
        TlsOptions tls = good.tls;
        tls.role_uri = pattern;
        const auto may = tls.may_claim("test", roles, "eu");
        return may ? std::string{"it may"} : may.error().message();
    };
    EXPECT_EQ(claim({"web"}, "muster-role:{role}"), "it may");
    EXPECT_EQ(claim({"web", "admin"}, ""), "it may") << "nobody asks";
    EXPECT_THAT(claim({"web", "admin"}, "muster-role:{role}"), HasSubstr("muster-role:admin"));
    EXPECT_THAT(claim({}, "muster-role:{dc}:{role}"), HasSubstr("it has no role"));
    EXPECT_THAT(claim({std::string(300, 'x')}, "muster-role:{role}"), HasSubstr("bytes of a role"));
}

} // namespace muster::test
