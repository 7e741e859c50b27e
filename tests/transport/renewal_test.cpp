// SPDX-License-Identifier: Apache-2.0
// Credentials that change under open links.
#include <muster/tls/renewal.hpp>

#include "../tls/pki.hpp"
#include "harness.hpp"
#include "tls/keyring.hpp"
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

class RenewedLinks : public TransportTest {
protected:
    using Handle = std::shared_ptr<const tls::Credentials>;

    ~RenewedLinks() override {
        for (const auto& one : nodes_) stop(*one, 100ms);
    }
    Node& start(Handle credentials) {
        TcpTransportOptions o = common_;
        o.tls.mode = Tls::Require;
        o.tls.credentials = std::move(credentials);
        return *nodes_.emplace_back(node(o));
    }
    bool delivers(Node& from, Node& to, std::chrono::milliseconds limit = 20s) {
        const std::size_t before = to.sink->count();
        from.transport->tell(to.address(), Told{}.tell());
        return run_until([&] { return to.sink->count() > before; }, limit);
    }
    void link(Node& a, Node& b) { ASSERT_TRUE(delivers(a, b) && delivers(b, a)); }
    void renew(const Handle& in_use, Handle next) {
        const auto renewed = tls::renew(in_use, std::move(next), runtime_->wall_now());
        ASSERT_TRUE(renewed) << renewed.error().message();
        for (int turn = 0; turn < 4; ++turn) run_for(2ms); // each checks checks_per_turn_max connections
    }
    /// The link has ended, and neither side can open another.
    void expect_locked_out(Node& peer, Node& own, std::string_view why) {
        EXPECT_TRUE(run_until([&] { return logged_about("transport.tls.distrusted", why); })) << why;
        expect_silence(peer, own);
    }
    void expect_silence(Node& peer, Node& own) {
        const std::size_t before = own.sink->count() + peer.sink->count();
        const std::int64_t refused = metric("transport.tls.refused");
        peer.transport->tell(own.address(), Told{}.tell());
        own.transport->tell(peer.address(), Told{}.tell());
        EXPECT_TRUE(run_until([&] { return metric("transport.tls.refused") >= refused + 3; }));
        EXPECT_EQ(own.sink->count() + peer.sink->count(), before);
    }
    Handle trusting_both(const Authority& issuer, const std::string& name) {
        tls::CertificateFiles files = issuer.issue(name);
        files.authorities = folder_.write("both.pem", content_of(old_.file()) + content_of(new_.file()));
        return tls::Credentials::load(files).value();
    }
    static Handle with_secrets(std::string_view ids) {
        std::string text;
        for (const char id : ids) text += std::string{id} + " " + secret_of(id) + "\n";
        return tls::Credentials::of_secrets(text).value();
    }

    Folder folder_;
    Authority old_{folder_, "old"};
    Authority new_{folder_, "new"};
    TcpTransportOptions common_ = options();
    std::vector<std::unique_ptr<Node>> nodes_;
};
INSTANTIATE_TEST_SUITE_P(On, RenewedLinks, testing::ValuesIn(backends()), backend_name);
class RenewedLinksInVirtualTime : public RenewedLinks {};
INSTANTIATE_TEST_SUITE_P(On, RenewedLinksInVirtualTime, testing::ValuesIn(simulated_backend()), backend_name);

TEST_P(RenewedLinks, DoNotBreakWhenOnlyTheCertificateChanges) {
    const Handle own = old_.credentials("a");
    link(start(own), start(old_.credentials("b")));
    renew(own, old_.credentials("next", {.until = WallTime{3'000'000'000'000}}));
    ASSERT_TRUE(run_until([&] { return metric("transport.links.renewed") != 0; }));
    link(*nodes_[0], *nodes_[1]);
    EXPECT_EQ(metric("transport.tls.distrusted") + metric("transport.links.broken"), 0);
    EXPECT_EQ(metric("transport.tls.certificate.expiry_timestamp_seconds"), 3'000'000'000);
}

TEST_P(RenewedLinksInVirtualTime, CloseWhenTheRenewedCertificateIsRevoked) {
    for (const SameHost same_host : {SameHost::Off, SameHost::Auto})
        for (const bool dials : {false, true}) {
            common_.same_host = same_host;
            const Handle judge =
                tls::load_certificates(old_.issue("a"), {.crl = old_.revoke("crl", {})}).value();
            const Handle own = old_.credentials("b");
            Node& a = start(judge);
            Node& b = start(own);
            link(dials ? b : a, dials ? a : b);
            const tls::CertificateFiles next = old_.issue("next");
            renew(own, tls::Credentials::load(next).value());
            run_for(1100ms);
            link(a, b);
            const std::int64_t distrusted = metric("transport.tls.distrusted");
            old_.revoke("crl", {next.chain});
            EXPECT_TRUE(tls::reload(judge, runtime_->wall_now()).value());
            ASSERT_TRUE(run_until([&] { return metric("transport.tls.distrusted") > distrusted; }, 1s));
            expect_silence(b, a);
        }
}

TEST_P(RenewedLinksInVirtualTime, AreReplacedIfTheirHandshakeBeganBeforeTheRenewal) {
    common_.same_host = SameHost::Off;
    const Handle own = old_.credentials("a");
    const Handle next = old_.credentials("next");
    Node& a = start(own);
    common_.decorate_connection = [&](std::unique_ptr<net::Connection> accepted, net::ConnectionRole) {
        runtime_->schedule(runtime_->monotonic_now() + 50us,
                           [this, own, next] { EXPECT_TRUE(tls::renew(own, next, runtime_->wall_now())); });
        return accepted;
    };
    ASSERT_TRUE(delivers(a, start(old_.credentials("b"))));
    run_for(5s);
    EXPECT_EQ(metric("transport.links.renewed"), 1);
}

TEST_P(RenewedLinksInVirtualTime, StayOpenWhenTheOwnCertificateStays) {
    const tls::CertificateFiles files = old_.issue("a");
    const Handle own = tls::load_certificates(files, {.crl = old_.revoke("crl", {})}).value();
    link(start(own), start(old_.credentials("b")));
    old_.revoke("crl", {old_.issue("other").chain});
    EXPECT_TRUE(tls::reload(own, runtime_->wall_now()).value());
    run_for(5s);
    EXPECT_EQ(metric("transport.links.renewed"), 0);
    EXPECT_EQ(metric("transport.links.inbound"), 1);
}

TEST_P(RenewedLinksInVirtualTime, AreReplacedOneAfterTheOther) {
    common_.same_host = SameHost::Off;
    const Handle own = old_.credentials("a");
    Node& a = start(own);
    for (int i = 0; i < 6; ++i) ASSERT_TRUE(delivers(start(old_.credentials("b")), a));
    ASSERT_TRUE(tls::renew(own, old_.credentials("next"), runtime_->wall_now()));
    ASSERT_TRUE(run_until([&] { return metric("transport.links.renewed") != 0; }));
    run_for(50ms);
    EXPECT_LE(metric("transport.links.renewed"), 3);
    run_for(100ms);
    EXPECT_EQ(metric("transport.links.renewed"), 6);
    EXPECT_EQ(metric("transport.links.inbound"), 0);
}

TEST_P(RenewedLinks, LoseNoTellOfEitherDirectionWhileTheyAreReplaced) {
    common_.frame_timeout = 2s; // for a sweep every 250 ms
    const std::array own{old_.credentials("a"), old_.credentials("b")};
    const std::array ends{&start(own[0]), &start(own[1])};
    std::size_t sent = 0;
    const auto both_have = [&](std::size_t count) {
        return ends[0]->sink->count() >= count && ends[1]->sink->count() >= count;
    };
    const auto tell_until_renewed = [&](std::int64_t renewed) {
        while (metric("transport.links.renewed") == renewed && sent < 20'000) {
            const Told told{.text = std::to_string(sent++)};
            for (std::size_t i = 0; i < 2; ++i)
                ends.at(i)->transport->tell(ends.at(1 - i)->address(), told.tell());
            run_for(1ms);
        }
    };
    for (const Handle& renewing : own) {
        ends[0]->transport->tell(ends[1]->address(), Told{.text = std::to_string(sent)}.tell());
        ends[1]->transport->tell(ends[0]->address(), Told{.text = std::to_string(sent++)}.tell());
        ASSERT_TRUE(run_until([&] { return both_have(sent); }));
        const std::int64_t renewed = metric("transport.links.renewed");
        renew(renewing, old_.credentials("next"));
        tell_until_renewed(renewed);
    }
    ASSERT_TRUE(run_until([&] { return both_have(sent); }));
    EXPECT_GE(metric("transport.links.renewed"), 2);
    for (const Node* const end : ends) {
        const auto records = end->sink->records();
        ASSERT_EQ(records.size(), sent);
        for (std::size_t i = 0; i < sent; ++i) ASSERT_EQ(records[i].payload.text(), std::to_string(i));
    }
    EXPECT_EQ(metric("transport.tells.dropped.unconfirmed"), 0);
}

TEST_P(RenewedLinksInVirtualTime, AFinalDotInAnAdvertisedNameMatchesTheCertificate) {
    backend_.network->set_name("node.example.", {net::Endpoint::parse("127.0.0.1", 0).value()});
    common_.advertised_host = "node.example.";
    for (const std::string name :
         {"DNS:node.example", "URI:muster://node.example", "URI:muster://node.example."}) {
        common_.tls.certificate_uri = name.starts_with("URI") ? "muster://{host}" : "";
        const Handle own = old_.credentials("a", {.names = {name}});
        link(start(own), start(own));
    }
    EXPECT_EQ(logged("transport.tls.certificate.wrong_name"), 0U);
}

TEST_P(RenewedLinks, CloseWhenThePeersCaIsRemoved) {
    const Handle own = trusting_both(new_, "a");
    Node& a = start(own);
    Node& dialler = start(trusting_both(old_, "b"));
    Node& stays = start(trusting_both(new_, "c"));
    link(dialler, a);
    link(a, stays);
    renew(own, new_.credentials("next"));
    expect_locked_out(dialler, a, "issued by CN=old");
    link(a, stays);
}

TEST_P(RenewedLinks, CloseWhenTheCertificateOfADialledPeerIsRevoked) {
    const tls::CertificateFiles files = old_.issue("a");
    const tls::CertificateFiles stolen = old_.issue("b");
    const Handle own = tls::load_certificates(files, {.crl = old_.revoke("crl", {})}).value();
    Node& a = start(own);
    Node& b = start(tls::Credentials::load(stolen).value());
    link(a, b);
    old_.revoke("crl", {stolen.chain});
    EXPECT_TRUE(tls::reload(own, runtime_->wall_now()).value());
    expect_locked_out(b, a, "revoked");
}

TEST_P(RenewedLinks, CloseWhenTheirSecretIsRemovedAndNotBefore) {
    const Handle own = with_secrets("21");
    Node& a = start(own);
    Node& b = start(with_secrets("1"));
    ASSERT_TRUE(delivers(b, a));
    renew(own, with_secrets("31"));
    EXPECT_EQ(metric("transport.tls.distrusted"), 0);
    renew(own, tls::Credentials::of_secrets("1 " + secret_of('f')).value());
    expect_locked_out(b, a, "secret 1 was removed or changed");
}

TEST_P(RenewedLinks, AreAllCheckedThoughThatTakesSeveralTurns) {
    common_.same_host = SameHost::Off;
    const Handle own = with_secrets("12");
    Node& a = start(own);
    constexpr std::int64_t peers = 2 * tls::Keyring::checks_per_turn_max + 1;
    for (std::int64_t i = 0; i < peers; ++i) link(start(with_secrets("1")), a);
    renew(own, with_secrets("2"));
    EXPECT_TRUE(run_until([&] { return metric("transport.tls.distrusted") >= peers; }));
}

TEST_P(RenewedLinks, InPlaintextOnOneHostAreAuthenticatedAgain) {
    common_.tls.plain_on_same_host = true;
    const Handle own = with_secrets("1");
    Node& a = start(own);
    Node& dialled = start(with_secrets("1"));
    Node& dialler = start(with_secrets("1"));
    link(a, dialled);
    link(dialler, a);
    renew(own, with_secrets("2"));
    expect_silence(dialled, a);
    expect_silence(dialler, a);
}

TEST_P(RenewedLinks, LoseNoTellWhileTheCaIsRotated) {
    const Handle first = old_.credentials("a");
    const Handle second = old_.credentials("b");
    Node& a = start(first);
    Node& b = start(second);
    std::size_t sent = 0;
    for (int step = 0; step < 3; ++step)
        for (const Handle& own : {first, second}) {
            for (int i = 0; i < 200; ++i)
                ASSERT_EQ(a.transport->tell(b.address(), Told{.text = std::to_string(sent++)}.tell()),
                          TellResult::Queued);
            ASSERT_TRUE(run_until([&] { return b.sink->count() > sent - 200; }));
            renew(own, step == 2 ? new_.credentials("c") : trusting_both(step == 0 ? old_ : new_, "c"));
        }
    ASSERT_TRUE(delivers(a, b));
    EXPECT_TRUE(run_until([&] { return b.sink->count() == sent + 1; })) << b.sink->count();
    EXPECT_GT(metric("transport.tls.distrusted") + metric("transport.links.renewed"), 0);
    EXPECT_EQ(metric("transport.tells.dropped.unconfirmed"), 0);
}

TEST_P(RenewedLinks, WithinTheGraceOpenInBothDirectionsWithEitherCredentials) {
    common_.tls.reload_grace = 1h;
    for (const bool has_secret : {true, false}) {
        const auto before = [&] { return has_secret ? with_secrets("1") : old_.credentials("a"); };
        const Handle after = has_secret ? with_secrets("2") : new_.credentials("b");
        const Handle own = before();
        Node& a = start(own);
        renew(own, after);
        for (const Handle& other : {before(), after}) {
            link(a, start(other));
            link(start(other), a);
        }
    }
    EXPECT_EQ(metric("transport.tls.refused"), 0);
}

TEST_P(RenewedLinksInVirtualTime, AreReplacedOnceWithinTheGraceAndCloseAtItsEnd) {
    common_.same_host = SameHost::Off;
    common_.tls.reload_grace = 20s;
    const Handle own = with_secrets("1");
    Node& a = start(own);
    Node& b = start(with_secrets("1"));
    link(a, b);
    renew(own, with_secrets("2"));
    for (int second = 0; second < 18; ++second) {
        run_for(1s);
        link(a, b);
        if (second == 9) renew(own, with_secrets("2")); // as at SIGHUP
    }
    EXPECT_EQ(metric("transport.links.renewed"), 1);
    EXPECT_EQ(metric("transport.tls.distrusted"), 0);
    EXPECT_EQ(metric("transport.tls.previous_credentials"), 1);
    run_for(2s);
    EXPECT_EQ(metric("transport.tls.previous_credentials"), 0);
    expect_locked_out(b, a, "secret 1 was removed");
}

TEST_P(RenewedLinksInVirtualTime, EachReloadHasItsOwnGraceAndTheFourthEndsTheFirst) {
    common_.tls.reload_grace = 60s;
    const Handle own = with_secrets("1");
    Node& a = start(own);
    Node& b = start(with_secrets("1"));
    for (const char* const next : {"2", "3", "4"}) renew(own, with_secrets(next));
    link(a, b);
    run_for(10s);
    renew(own, with_secrets("5"));
    EXPECT_NE(logged("transport.tls.distrusted"), 0U);
    EXPECT_GE(metric("transport.tls.graces_cut_short"), 1);
    run_for(55s);
    EXPECT_EQ(metric("transport.tls.previous_credentials"), 1);
    run_for(6s);
    EXPECT_EQ(metric("transport.tls.previous_credentials"), 0);
}

TEST_P(RenewedLinks, CloseWithinTheGraceWhenACertificateOfThePreviousCaIsRevoked) {
    common_.tls.reload_grace = 1h;
    const tls::CertificateFiles stolen = old_.issue("b");
    const Handle own = old_.credentials("a");
    Node& a = start(own);
    Node& b = start(tls::Credentials::load(stolen).value());
    link(a, b);
    const std::string lists = folder_.write("lists", content_of(new_.revoke("new-crl", {})) +
                                                         content_of(old_.revoke("old-crl", {stolen.chain})));
    renew(own, tls::load_certificates(new_.issue("next"), {.crl = lists}).value());
    expect_locked_out(b, a, "revoked");
    renew(own, Authority{folder_, "third"}.credentials("without-lists"));
    expect_silence(start(tls::Credentials::load(stolen).value()), a);
    link(a, start(old_.credentials("c")));
}

TEST_P(RenewedLinks, ACertificateForAnotherAddressIsReportedAtStartAndRefusedAsARenewal) {
    const CertificateWish elsewhere{.names = {"DNS:a.example.org", "IP:10.0.0.1", "IP:::1"}};
    const Handle own = old_.credentials("a", elsewhere);
    start(own);
    EXPECT_TRUE(logged_about("transport.tls.certificate.wrong_name",
                             "does not cover 127.0.0.1: it has DNS:a.example.org, IP:10.0.0.1, IP:::1"));
    renew(own, old_.credentials("right"));
    start(own);
    EXPECT_EQ(logged("transport.tls.certificate.wrong_name"), 1U);
    EXPECT_THAT(tls::renew(own, old_.credentials("wrong", elsewhere), runtime_->wall_now()).error().message(),
                HasSubstr("wrong.pem does not cover 127.0.0.1"));
    link(*nodes_[0], *nodes_[1]);
}

} // namespace
} // namespace muster::test
