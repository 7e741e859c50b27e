// SPDX-License-Identifier: Apache-2.0
// Encrypted links: who may speak, in whose name, and what everybody else learns.
#include "../tls/pki.hpp"
#include "harness.hpp"
#include "raw_peer.hpp"
#include "transport/common/guard.hpp"
#include <algorithm>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using Shared = std::shared_ptr<const tls::Credentials>;

class EncryptedLinks : public TransportTest {
protected:
    TcpTransportOptions with(const Shared& credentials, Tls mode = Tls::Require) {
        TcpTransportOptions o = options();
        o.tls.mode = mode;
        o.tls.credentials = credentials;
        return o;
    }
    /// Whether a tell and a message go from `from` to `to`.
    bool reaches(Node& from, Node& to) {
        const std::size_t tells = to.sink->records().size();
        const std::size_t messages = to.handler.messages.size();
        from.transport->tell(to.address(), Told{}.tell());
        from.transport->send(to.address(), Heartbeat{from.address(), 1, 0});
        return run_until(
            [&] { return to.sink->records().size() > tells && to.handler.messages.size() > messages; }, 5s);
    }
    /// Neither side hears anything of the other, and somebody says why.
    void expect_refused(Node& from, Node& to, std::string_view why) {
        from.transport->tell(to.address(), Told{}.tell());
        from.transport->send(to.address(), Heartbeat{from.address(), 1, 0});
        EXPECT_TRUE(run_until([&] { return logged_about("transport.handshake.failed", why); })) << why;
        EXPECT_TRUE(to.sink->records().empty());
        EXPECT_TRUE(to.handler.messages.empty());
        EXPECT_TRUE(from.handler.links.empty());
        EXPECT_GT(metric("transport.tls.refused"), 0);
    }
    void stop_all(std::initializer_list<Node*> nodes) {
        for (Node* node : nodes) stop(*node, 100ms);
    }

    Folder folder_;
    Authority authority_{folder_};
    Shared certificates_ = authority_.credentials("node");
    Shared secrets_ = secrets(folder_, "one " + secret_of('1'));
};
class EncryptedLinksInVirtualTime : public EncryptedLinks {};
INSTANTIATE_TEST_SUITE_P(On, EncryptedLinks, testing::ValuesIn(backends()), backend_name);
INSTANTIATE_TEST_SUITE_P(On, EncryptedLinksInVirtualTime, testing::ValuesIn(simulated_backend()),
                         backend_name);

/// The owner of an address is a member of the asker's cluster.
class AddressOfAMember : public EncryptedLinks {
protected:
    void start(Tls mode) {
        options_ = with(secrets_, mode);
        options_.same_host = SameHost::Off;
        asker_ = node(options_);
        owner_ = node(options_);
        asker_->handler.acquainted = {owner_->address()};
        asker_->handler.members = {owner_->self()};
        options_.advertised_port = *owner_->address().port;
    }
    void expect_tells_reach_only_the_owner(Node& claimant) {
        ASSERT_EQ(claimant.address(), owner_->address());
        claimant.transport->tell(asker_->address(), Told{}.tell());
        const std::size_t before = owner_->sink->count();
        for (int i = 0; i < 3; ++i) {
            run_for(500ms);
            asker_->transport->tell(owner_->address(), Told{}.tell());
        }
        EXPECT_TRUE(run_until([&] { return owner_->sink->count() > before; }));
        EXPECT_EQ(claimant.sink->count(), 0U);
        stop_all({&claimant, owner_.get(), asker_.get()});
    }

    TcpTransportOptions options_; ///< after start(), those of a claimant
    std::unique_ptr<Node> asker_;
    std::unique_ptr<Node> owner_;
};
INSTANTIATE_TEST_SUITE_P(On, AddressOfAMember, testing::ValuesIn(simulated_backend()), backend_name);

/// Somebody with credentials of the cluster, who says what he likes over his own connection.
struct Insider {
    Insider(net::Runtime& runtime, const TcpTransportOptions& options)
        : guard(transport::Guard::make(runtime, options).value()), raw(runtime) {
        raw.decorate([this](auto connection, net::ConnectionRole role) {
            return guard->around(std::move(connection), role);
        });
    }
    std::unique_ptr<transport::PeerProof> proof() const {
        return guard->proof_of(*raw.connection(), reporter);
    }
    bool is_secured() const { return raw.connected() && proof()->is_needed(); }

    std::unique_ptr<transport::Guard> guard;
    transport::Reporter reporter;
    RawPeer raw;
};

wire::Hello hello_of(const UniqueAddress& from, const Address& to) {
    wire::Hello hello;
    hello.features = wire::features_required;
    hello.cluster_name = "test";
    hello.from = from;
    hello.to = to;
    return hello;
}

} // namespace

TEST_P(EncryptedLinks, CarryWhatPlainOnesDo) {
    for (const Shared& credentials : {certificates_, secrets_})
        for (const SameHost same_host : {SameHost::Off, SameHost::Auto}) {
            TcpTransportOptions o = with(credentials);
            o.same_host = same_host;
            auto a = node(o);
            auto b = node(o);
            EXPECT_NE(a->self().uid(), b->self().uid());
            EXPECT_TRUE(reaches(*a, *b));
            EXPECT_TRUE(reaches(*b, *a));
            a->transport->tell(b->address(), Told{.text = std::string(3'000'000, 'x')}.tell());
            EXPECT_TRUE(run_until([&] { return b->sink->records().size() == 2; }));
            EXPECT_EQ(metric("transport.handshakes.failed"), 0);
            EXPECT_EQ(metric("transport.same_host.failed"), 0);
            stop(*a);
            stop(*b);
        }
}

TEST_P(EncryptedLinks, NeedOneHandshakeForBothDirections) {
    for (const Shared& credentials : {certificates_, secrets_}) {
        TcpTransportOptions o = with(credentials);
        o.same_host = SameHost::Off;
        auto a = node(o);
        auto b = node(o);
        const std::int64_t done = metric("transport.handshakes.done");
        const std::int64_t spared = metric("transport.handshakes.spared");
        EXPECT_TRUE(reaches(*a, *b));
        EXPECT_TRUE(reaches(*b, *a));
        EXPECT_TRUE(b->handler.saw(a->self(), LinkEvent::Answered)) << "it lives where it says";
        EXPECT_EQ(metric("transport.handshakes.done") - done, 2) << "one on each side";
        EXPECT_EQ(metric("transport.handshakes.spared") - spared, 1);
        stop(*a);
        stop(*b);
    }
    EXPECT_EQ(metric("transport.handshakes.failed"), 0);
}

TEST_P(EncryptedLinks, OfTwoThatAreDialledAtOnceShakeHandsOnce) {
    TcpTransportOptions o = with(secrets_);
    o.same_host = SameHost::Off;
    auto a = node(o);
    auto b = node(o);
    a->transport->tell(b->address(), Told{}.tell());
    b->transport->tell(a->address(), Told{}.tell());
    EXPECT_TRUE(run_until([&] { return a->sink->count() == 1 && b->sink->count() == 1; }));
    EXPECT_EQ(metric("transport.handshakes.done"), 2) << "one on each side";
    // Real I/O loops dial on threads of their own. A knock that comes before the lower address has connected
    // gets a whole TLS handshake, and the pair still keeps one link. So does one on a pipe.
    const bool dials_overlap = GetParam().simulated || (GetParam().has_sockets && forced_io_loops() == 0);
    if (dials_overlap) EXPECT_EQ(metric("transport.handshakes.spared"), 1);
    EXPECT_EQ(metric("transport.handshakes.failed") + metric("transport.links.broken"), 0);
    stop(*a);
    stop(*b);
}

TEST_P(EncryptedLinks, StayEncryptedOnOneHostUnlessTheSettingSaysOtherwise) {
    for (const bool plain : {false, true}) {
        TcpTransportOptions o = with(secrets_);
        o.tls.plain_on_same_host = plain;
        auto a = node(o);
        auto b = node(o);
        EXPECT_TRUE(reaches(*a, *b));
        if (!GetParam().simulated && GetParam().has_sockets)
            EXPECT_EQ(metric("transport.links.same_host"), 1);
        EXPECT_EQ(metric("transport.same_host.failed") + metric("transport.same_host.refused"), 0);
        stop(*a);
        stop(*b);
    }
}

TEST_P(EncryptedLinks, OfTwoNeighbouringStepsUnderstandEachOther) {
    constexpr std::array<Tls, 4> steps{Tls::Off, Tls::Accept, Tls::Prefer, Tls::Require};
    for (std::size_t i = 0; i + 1 < steps.size(); ++i) {
        auto before = node(with(certificates_, steps[i]));
        auto after = node(with(certificates_, steps[i + 1]));
        EXPECT_TRUE(reaches(*before, *after)) << i;
        EXPECT_TRUE(reaches(*after, *before)) << i;
        stop(*before);
        stop(*after);
    }
    EXPECT_EQ(metric("transport.handshakes.failed"), 0);
}

TEST_P(EncryptedLinks, RequiredAreRefusedByNameWhereTheyAreOff) {
    auto off = node(with(certificates_, Tls::Off));
    auto required = node(with(certificates_));
    expect_refused(*required, *off, "its tls setting is off");
    expect_refused(*off, *required, "which this node requires");
    EXPECT_TRUE(
        run_until([&] { return logged_about("transport.handshake.failed", "the peer requires TLS"); }));
    stop_all({off.get(), required.get()});
}

/// Or a first seed with wrong credentials would found a second cluster beside the others.
TEST_P(EncryptedLinks, ThatAreRefusedTellTheNodeThatSomebodyRunsThere) {
    const Authority elsewhere{folder_, "elsewhere"};
    const auto expect_told = [this](const TcpTransportOptions& theirs, const TcpTransportOptions& mine) {
        auto seed = node(theirs);
        auto newcomer = node(mine);
        newcomer->transport->tell(seed->address(), Told{}.tell());
        ASSERT_TRUE(run_until([&] { return !newcomer->handler.handshakes_refused.empty(); }));
        EXPECT_EQ(newcomer->handler.handshakes_refused.front(), seed->address());
        stop_all({seed.get(), newcomer.get()});
    };
    expect_told(with(certificates_), with(elsewhere.credentials("foreign")));
    expect_told(with(certificates_), with(certificates_, Tls::Off));
    expect_told(with(secrets_), with(secrets(folder_, "one " + secret_of('2'))));
}

TEST_P(EncryptedLinks, GoOnUnderAUidThatIsProvenToo) {
    auto a = node(with(secrets_));
    auto b = node(with(secrets_));
    EXPECT_TRUE(reaches(*a, *b));
    const UniqueAddress before = a->self();
    a->transport->renew_incarnation(a->transport->next_incarnation().value());
    EXPECT_NE(a->self(), before);
    EXPECT_TRUE(reaches(*a, *b));
    EXPECT_TRUE(reaches(*b, *a));
    EXPECT_EQ(b->handler.messages.back().peer, a->self());
    stop(*a);
    stop(*b);
}

TEST_P(EncryptedLinks, CertificateOfAnotherHostSpeaksForNobodyHere) {
    const Shared elsewhere = authority_.credentials("elsewhere", {.names = {"IP:10.1.1.1", "DNS:127.0.0.1"}});
    auto here = node(with(certificates_));
    auto thief = node(with(elsewhere));
    expect_refused(*thief, *here, "does not cover 127.0.0.1");
    expect_refused(*here, *thief, "does not cover 127.0.0.1");
    stop_all({here.get(), thief.get()});
}

TEST_P(EncryptedLinks, CertificateMayNameTheNodeByAUri) {
    const std::uint16_t port = unused_port(*runtime_);
    const auto named = [&](const std::string& file, const std::string& uri) {
        TcpTransportOptions o = with(authority_.credentials(file, {.names = {"URI:" + uri}}));
        o.tls.certificate_uri = "muster://{cluster}/{host}:{port}";
        return o;
    };
    TcpTransportOptions first = named("first", "muster://test/127.0.0.1:" + std::to_string(port));
    first.listen_port = port;
    auto a = node(first);
    const std::uint16_t other = unused_port(*runtime_);
    TcpTransportOptions second = named("second", "muster://test/127.0.0.1:" + std::to_string(other));
    second.listen_port = other;
    auto b = node(second);
    EXPECT_TRUE(reaches(*a, *b));
    auto thief = node(named("third", "muster://test/127.0.0.1:" + std::to_string(port)));
    expect_refused(*thief, *a,
                   "has no URI muster://test/127.0.0.1:" + std::to_string(*thief->address().port));
    stop_all({a.get(), b.get(), thief.get()});
}

TEST_P(AddressOfAMember, IsNotDialledBackIfTheMemberHasSigned) {
    start(Tls::Require);
    EXPECT_TRUE(reaches(*owner_, *asker_));
    EXPECT_TRUE(reaches(*asker_, *owner_));
    EXPECT_EQ(metric("transport.handshakes.done"), 2) << "one on each side";
    EXPECT_EQ(metric("transport.handshakes.spared"), 0) << "nobody has knocked";
    stop_all({owner_.get(), asker_.get()});
}

TEST_P(AddressOfAMember, IsNotTakenByANonMemberThatKnowsTheSecret) {
    start(Tls::Require);
    const auto claimant = node(options_);
    expect_tells_reach_only_the_owner(*claimant);
    EXPECT_GT(asker_->handler.count(LinkEvent::Accepted), 0U) << "the claimant has connected";
}

/// Tls::Accept dials in plaintext, and so signs nothing.
TEST_P(AddressOfAMember, IsNotTakenInPlaintextByWhoNamesTheMembersUid) {
    for (const Tls mode : {Tls::Off, Tls::Accept}) {
        start(mode);
        options_.tls = {};
        options_.uid = owner_->self().uid();
        const auto claimant = node(options_);
        expect_tells_reach_only_the_owner(*claimant);
        EXPECT_GT(asker_->handler.count(LinkEvent::Accepted), 0U) << "the claimant has connected";
    }
}

TEST_P(AddressOfAMember, IsNotTakenBackByAFormerIncarnationThatIsStillAMember) {
    start(Tls::Require);
    const auto former = node(options_);
    asker_->handler.members.insert(former->self());
    EXPECT_TRUE(reaches(*asker_, *owner_));
    expect_tells_reach_only_the_owner(*former);
    EXPECT_GT(metric("transport.claims.refused.address_taken"), 0);
}

// --- attacks by who has credentials

TEST_P(EncryptedLinks, UidIsNobodysWhoHasAnotherKey) {
    auto victim = node(with(secrets_));
    auto honest = node(with(secrets_));
    EXPECT_TRUE(reaches(*honest, *victim));
    const auto refuses = [&](const std::optional<UniqueAddress>& whom, bool signs, std::string_view why) {
        Insider insider{*runtime_, with(secrets_)};
        const UniqueAddress from = whom.value_or(
            UniqueAddress{Address::remote("akka.tcp", "test", "127.0.0.1", 1), insider.guard->uid()});
        insider.raw.dial(*victim->address().port);
        ASSERT_TRUE(run_until([&] { return insider.is_secured(); }));
        wire::Hello hello = hello_of(from, victim->address());
        if (signs) insider.proof()->sign(hello);
        const auto before = metric("transport.tls.refused");
        insider.raw.send(hello);
        ASSERT_TRUE(run_until([&] { return insider.raw.end().has_value(); }));
        EXPECT_TRUE(insider.raw.frames().empty()) << "it is told something";
        EXPECT_TRUE(run_until([&] { return logged_about("transport.handshake.failed", why); })) << why;
        EXPECT_TRUE(run_until([&] { return metric("transport.tls.refused") == before + 1; }));
    };
    refuses(honest->self(), true, "sent an invalid proof of its uid");
    refuses(honest->self(), false, "sent no proof of its uid");
    refuses(std::nullopt, false, "sent no proof of its uid");
    EXPECT_TRUE(reaches(*honest, *victim));
    EXPECT_EQ(victim->handler.count(LinkEvent::EndedWithoutGoodbye), 0U);
    stop(*honest);
    stop(*victim);
}

TEST_P(EncryptedLinks, ProofIsGoodForOneConnection) {
    auto victim = node(with(secrets_));
    Insider insider{*runtime_, with(secrets_)};
    insider.raw.dial(*victim->address().port);
    ASSERT_TRUE(run_until([&] { return insider.is_secured(); }));
    const UniqueAddress own{Address::remote("akka.tcp", "test", "127.0.0.1", 1), insider.guard->uid()};
    wire::Hello hello = hello_of(own, victim->address());
    insider.proof()->sign(hello);
    insider.raw.send(hello);
    ASSERT_TRUE(run_until([&] { return insider.raw.first<wire::HelloReply>().has_value(); }));
    Insider thief{*runtime_, with(secrets_)};
    thief.raw.dial(*victim->address().port);
    ASSERT_TRUE(run_until([&] { return thief.is_secured(); }));
    thief.raw.send(hello); // word for word
    ASSERT_TRUE(run_until([&] { return thief.raw.end().has_value(); }));
    EXPECT_TRUE(thief.raw.frames().empty());
    stop(*victim, 100ms);
}

// --- attacks from the network

/// The selfie attack (RFC 9257, 4.1): with a shared secret a node may be connected to itself.
TEST_P(EncryptedLinks, ReflectedConnectionIsNobody) {
    auto victim = node(with(secrets_));
    RawPeer in{*runtime_};
    RawPeer out{*runtime_};
    const Address there = Address::remote("akka.tcp", "test", "127.0.0.1", in.listen());
    in.relay_to(out, *victim->address().port);
    victim->transport->tell(there, Told{}.tell());
    victim->transport->send(there, Heartbeat{victim->address(), 1, 0});
    EXPECT_TRUE(run_until(
        [&] { return metric("transport.handshakes.refused") + metric("transport.tls.refused") > 0; }));
    run_for(100ms);
    EXPECT_TRUE(victim->sink->records().empty());
    EXPECT_TRUE(victim->handler.messages.empty());
    EXPECT_TRUE(victim->handler.links.empty());
    stop(*victim, 100ms);
}

TEST_P(EncryptedLinks, StrangerLearnsNothing) {
    auto victim = node(with(certificates_));
    for (const std::string& said :
         {std::string{
              wire::encode_frame(
                  hello_of({Address::remote("akka.tcp", "test", "127.0.0.1", 1), Uid{1}}, victim->address()))
                  .value()
                  .text()},
          std::string(100, 'G'), std::string(1, '\x16') + std::string(70'000, '\xff')}) {
        RawPeer raw{*runtime_};
        raw.dial(*victim->address().port);
        raw.send(said);
        EXPECT_TRUE(run_until([&] { return raw.end().has_value(); }));
        EXPECT_EQ(raw.received().find("test"), std::string::npos);
        EXPECT_LE(raw.received().size(), 7U); // an alert, that there is TLS
    }
    EXPECT_TRUE(victim->handler.links.empty());
    stop(*victim);
}

TEST_P(EncryptedLinks, SlowHandshakesEndAtTheTimeoutAndHoldUpNobody) {
    TcpTransportOptions o = with(secrets_);
    o.handshake_timeout = 2s; // it also limits the honest handshake, which is slow on busy cores
    auto victim = node(o);
    auto honest = node(with(secrets_));
    std::vector<std::unique_ptr<RawPeer>> slow;
    for (int i = 0; i < 200; ++i) {
        slow.push_back(std::make_unique<RawPeer>(*runtime_));
        slow.back()->dial(*victim->address().port);
        slow.back()->send(std::string{"\x16\x03\x01\x01", 4});
    }
    EXPECT_TRUE(reaches(*honest, *victim));
    EXPECT_TRUE(run_until(
        [&] { return std::ranges::all_of(slow, [](const auto& raw) { return raw->end().has_value(); }); }));
    // Each is counted when its turn comes; the honest one may need another attempt, too.
    EXPECT_TRUE(run_until([&] { return metric("transport.handshakes.timed_out") >= 200; }));
    stop(*honest);
    stop(*victim);
}

TEST_P(EncryptedLinks, OneAddressMayHaveALimitOfHandshakes) {
    TcpTransportOptions o = with(secrets_);
    o.handshakes_per_ip_max = 2;
    auto victim = node(o);
    std::vector<std::unique_ptr<RawPeer>> strangers;
    for (int i = 0; i < 5; ++i) {
        strangers.push_back(std::make_unique<RawPeer>(*runtime_));
        strangers.back()->dial(*victim->address().port);
        run_until([&] { return strangers.back()->connected() || strangers.back()->end(); });
    }
    EXPECT_TRUE(run_until([&] { return metric("transport.accepts.refused.per_ip") == 3; }));
    EXPECT_FALSE(strangers.front()->end().has_value());
    EXPECT_TRUE(strangers.back()->end().has_value() ||
                run_until([&] { return strangers.back()->end().has_value(); }));
    stop(*victim, 100ms);
}

// --- expiry

TEST_P(EncryptedLinksInVirtualTime, ExpiredCertificatesEndNoLinkBetweenMembersAndLetNobodyIn) {
    const WallTime in_an_hour = runtime_->wall_now() + 1h;
    TcpTransportOptions o = with(authority_.credentials("short", {.until = in_an_hour}));
    o.association_idle_timeout = 1s;
    auto a = node(o);
    auto b = node(o);
    auto newcomer = node(o);
    for (auto* one : {a.get(), b.get()}) {
        one->handler.acquainted = {a->address(), b->address()};
        one->handler.members = {a->self(), b->self()};
    }
    EXPECT_TRUE(reaches(*a, *b));
    run_for(2h); // the link has ended meanwhile, and the certificate is no longer valid
    EXPECT_EQ(metric("transport.links.outbound"), 0);
    EXPECT_TRUE(reaches(*a, *b));
    EXPECT_TRUE(reaches(*b, *a));
    EXPECT_EQ(metric("transport.tls.refused"), 0);
    newcomer->handler.acquainted = {a->address()}; // a seed
    newcomer->transport->send(a->address(), InitJoin{newcomer->address(), {}});
    EXPECT_TRUE(run_until([&] { return logged_about("transport.handshake.failed", "is not a member yet"); }));
    EXPECT_EQ(
        std::ranges::count_if(a->handler.messages, [&](const auto& m) { return m.peer == newcomer->self(); }),
        0);
    const auto late = TcpClusterTransport::listen(*runtime_, o);
    ASSERT_FALSE(late);
    EXPECT_NE(late.error().message().find("set the clock"), std::string::npos);
    stop_all({a.get(), b.get(), newcomer.get()});
}

TEST(TlsOptions, ThatCannotWorkAreNamed) {
    TcpTransportOptions o;
    o.cluster_name = "test";
    o.tls.mode = Tls::Accept;
    const auto subject = [&o] { return o.validate().error().subject; };
    EXPECT_EQ(subject(), "setting tls.credentials");
    o.tls.credentials = tls::Credentials::of_secrets("id " + secret_of('1')).value();
    EXPECT_TRUE(o.validate());
    o.tls.records_per_key = 0;
    EXPECT_EQ(subject(), "setting tls.records_per_key");
    o.tls.records_per_key = 1;
    o.tls.certificate_uri = "muster://{host}";
    EXPECT_EQ(subject(), "setting tls.certificate_uri");
    o.tls.certificate_uri.clear();
    o.uid = Uid{1};
    EXPECT_EQ(subject(), "setting uid");
}

} // namespace muster::test
