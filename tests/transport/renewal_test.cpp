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

TEST_P(RenewedLinks, StayOpenWhenOnlyTheCertificateChanges) {
    const Handle own = old_.credentials("a");
    link(start(own), start(old_.credentials("b")));
    renew(own, old_.credentials("next", {.until = WallTime{3'000'000'000'000}}));
    link(*nodes_[0], *nodes_[1]);
    EXPECT_EQ(metric("transport.tls.distrusted") + metric("transport.links.broken"), 0);
    EXPECT_EQ(metric("transport.tls.certificate.expiry_timestamp_seconds"), 3'000'000'000);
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
    EXPECT_GT(metric("transport.tls.distrusted"), 0);
    EXPECT_EQ(metric("transport.tells.dropped.unconfirmed"), 0);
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
