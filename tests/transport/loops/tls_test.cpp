// SPDX-License-Identifier: Apache-2.0
// TLS on I/O loops. An accepted connection shakes hands on the node's loop, and then moves.
#include "../../tls/pki.hpp"
#include "fixture.hpp"
#include <muster/tls/renewal.hpp>

namespace muster::test {
namespace {

class TlsOnIoLoops : public IoLoopTest {
protected:
    using Handle = std::shared_ptr<const tls::Credentials>;

    static TcpTransportOptions secured(Handle credentials, std::size_t loops, Tls mode = Tls::Require) {
        TcpTransportOptions with = with_loops(loops);
        with.tls.mode = mode;
        with.tls.credentials = std::move(credentials);
        return with;
    }
    static Handle secrets_named(std::string_view ids) {
        std::string text;
        for (const char id : ids) text += std::string{id} + " " + secret_of(id) + "\n";
        return tls::Credentials::of_secrets(text).value();
    }
    /// Two members for each loop: one dials, and one is dialled. They dial the centre back only if they do
    /// not know it as a member.
    void link_both_ways(const TcpTransportOptions& with, bool dial_back = false) {
        for (std::size_t i = 0; i < 2 * loop_count; ++i) {
            NumberingNode& peer = add_member(with);
            if (dial_back) peer.handler.members.clear();
            if (i % 2 == 0) {
                ASSERT_TRUE(delivers(centre, peer));
            }
            ASSERT_TRUE(delivers(peer, centre) && delivers(centre, peer));
        }
    }
    void expect_large_tells_pass() {
        const std::size_t before = centre.sink->count();
        for (NumberingNode& peer : peers) {
            peer.tell(centre, 600'000);
            centre.tell(peer, 600'000);
        }
        EXPECT_TRUE(arrive(centre, before + peers.size()));
        for (std::size_t i = 0; i < peers.size(); ++i) {
            EXPECT_TRUE(arrive(peers[i], centre.told[peers[i].address]));
            EXPECT_THAT(centre.sink->loops_of(peers[i].address), testing::ElementsAre(i % loop_count));
        }
        EXPECT_EQ(total("transport.handshakes.failed") + total("transport.links.broken"), 0);
    }
    void expect_all_locked_out() {
        ASSERT_TRUE(run_until([&] { return metric("transport.tls.distrusted") >= std::ssize(peers); }));
        ASSERT_TRUE(has_connections(0));
        const std::size_t before = centre.sink->count();
        const std::size_t refused = centre.handler.handshakes_refused.size();
        for (NumberingNode& peer : peers) {
            peer.tell(centre);
            centre.tell(peer);
        }
        EXPECT_TRUE(run_until(
            [&] { return centre.handler.handshakes_refused.size() >= refused + 2 * peers.size(); }));
        EXPECT_EQ(centre.sink->count(), before);
        for (const NumberingNode& peer : peers) EXPECT_EQ(peer.sink->count() + 1, centre.told[peer.address]);
    }

    Folder folder;
    Authority authority{folder};
};
INSTANTIATE_TEST_SUITE_P(On, TlsOnIoLoops, testing::ValuesIn(socket_backends()), backend_name);
class TlsOnIoLoopsInVirtualTime : public TlsOnIoLoops {};
INSTANTIATE_TEST_SUITE_P(On, TlsOnIoLoopsInVirtualTime, testing::ValuesIn(simulated_backend()), backend_name);

TEST_P(TlsOnIoLoops, WorksWithCertificates) {
    start_centre(SinkOn::IoLoops, secured(authority.credentials("centre"), loop_count));
    link_both_ways(secured(authority.credentials("peer"), 0));
    expect_large_tells_pass();
}

TEST_P(TlsOnIoLoops, WorksWithSecretsOnOneHostAndWithFrequentKeyUpdates) {
    TcpTransportOptions with = secured(secrets_named("1"), loop_count);
    with.same_host = SameHost::Auto;
    with.tls.records_per_key = 4;
    start_centre(SinkOn::IoLoops, with);
    link_both_ways(with);
    expect_large_tells_pass();
}

TEST_P(TlsOnIoLoops, InModeAcceptTakesPeersWithAndWithout) {
    start_centre(SinkOn::IoLoops, secured(secrets_named("1"), loop_count, Tls::Accept));
    for (const Tls mode : {Tls::Off, Tls::Prefer}) link_both_ways(secured(secrets_named("1"), 0, mode));
    expect_large_tells_pass();
}

TEST_P(TlsOnIoLoops, InModePreferTakesPeersWithAndWithout) {
    start_centre(SinkOn::IoLoops, secured(secrets_named("1"), loop_count, Tls::Prefer));
    for (const Tls mode : {Tls::Accept, Tls::Require}) link_both_ways(secured(secrets_named("1"), 0, mode));
    expect_large_tells_pass();
}

TEST_P(TlsOnIoLoopsInVirtualTime, AKnockIsAnsweredByTheLoopThatHasTheConnection) {
    start_centre(SinkOn::IoLoops, secured(secrets_named("1"), loop_count));
    const auto sends = std::make_shared<std::map<std::uint64_t, int>>(); // by connection
    backend_.network->on_trace([sends](const sim::TraceEvent& event) {
        if (!event.payload.empty()) ++(*sends)[event.segment.connection];
    });
    link_both_ways(secured(secrets_named("1"), 0), /*dial_back=*/true);
    EXPECT_EQ(metric("transport.handshakes.spared"), 3) << "one for each peer that the centre has dialled";
    EXPECT_EQ(std::ranges::count_if(*sends, [](const auto& on) { return on.second > 1; }), 6)
        << "the other connections carry only the knock";
    EXPECT_TRUE(has_connections(6));
}

TEST_P(TlsOnIoLoops, ARevocationClosesTheLinksOfEveryLoop) {
    const tls::CertificateFiles stolen = authority.issue("peer");
    const Handle own =
        tls::load_certificates(authority.issue("centre"), {.crl = authority.revoke("crl", {})}).value();
    start_centre(SinkOn::IoLoops, secured(own, loop_count));
    link_both_ways(secured(tls::Credentials::load(stolen).value(), 0));
    authority.revoke("crl", {stolen.chain});
    ASSERT_TRUE(tls::reload(own, runtime_->wall_now()).value());
    expect_all_locked_out();
}

TEST_P(TlsOnIoLoopsInVirtualTime, ASecretClosesTheLinksOfEveryLoopWhenItIsRemovedAndNotBefore) {
    const Handle own = secrets_named("1");
    start_centre(SinkOn::IoLoops, secured(own, loop_count));
    link_both_ways(secured(secrets_named("1"), 0));
    ASSERT_TRUE(tls::renew(own, secrets_named("12"), runtime_->wall_now()));
    expect_large_tells_pass();
    ASSERT_TRUE(tls::renew(own, secrets_named("2"), runtime_->wall_now()));
    expect_all_locked_out();
}

TEST_P(TlsOnIoLoopsInVirtualTime, ARemovedSecretEndsAConnectionThatIsBetweenTwoLoops) {
    const Handle own = secrets_named("1");
    start_centre(SinkOn::IoLoops, secured(own, loop_count));
    stall(2);
    NumberingNode& peer = add_member(secured(secrets_named("1"), 0)); // for loop 0
    peer.tell(centre);
    ASSERT_TRUE(run_until([&] { return metric("transport.bytes.received") != 0; })) << "its Hello";
    run_for(10ms);
    ASSERT_TRUE(tls::renew(own, secrets_named("2"), runtime_->wall_now()));
    run_for(50ms);

    io_loop(2).resume();
    run_for(2s);
    EXPECT_TRUE(logged_about("transport.handshake.failed", "no longer trusted"));
    EXPECT_EQ(centre.sink->count(), 0U);
    EXPECT_TRUE(centre.handler.links.empty());
}

TEST_P(TlsOnIoLoops, ANewCertificateReplacesTheLinksOfEveryLoopAndLosesNoTell) {
    const Handle own = authority.credentials("centre");
    TcpTransportOptions with = secured(own, loop_count);
    with.frame_timeout = 2s; // for a sweep every 250 ms
    start_centre(SinkOn::IoLoops, with);
    link_both_ways(secured(authority.credentials("peer"), 0));
    ASSERT_TRUE(tls::renew(own, authority.credentials("next"), runtime_->wall_now()));

    std::size_t told = centre.sink->count();
    ASSERT_TRUE(run_until([&] {
        for (NumberingNode& peer : peers) {
            told += peer.tell(centre) == TellResult::Queued ? 1 : 0;
            centre.tell(peer);
        }
        run_for(10ms);
        return metric("transport.links.renewed") >= std::ssize(peers);
    }));
    EXPECT_TRUE(arrive(centre, told));
    for (const NumberingNode& peer : peers) EXPECT_TRUE(arrive(peer, centre.told[peer.address]));
    EXPECT_EQ(total("transport.tells.dropped.unconfirmed") + total("transport.tls.distrusted"), 0);
}

TEST_P(TlsOnIoLoopsInVirtualTime, ExpiredCertificatesOfMembersAreAcceptedOnEveryLoopAndNoOthers) {
    const Handle expiring = authority.credentials("short", {.until = runtime_->wall_now() + 30s});
    TcpTransportOptions with = secured(expiring, 0);
    with.association_idle_timeout = 1s;
    start_centre(SinkOn::IoLoops, secured(authority.credentials("centre"), loop_count));
    for (std::size_t i = 0; i < 2 * loop_count; ++i) centre.transport->expect(add_member(with).self());
    NumberingNode& newcomer = add_stranger(with);
    run_for(40s);

    for (std::size_t i = 0; i < 2 * loop_count; ++i)
        EXPECT_TRUE(i % 2 == 0 ? delivers(centre, peers[i]) : delivers(peers[i], centre)) << i;
    EXPECT_EQ(metric("transport.tls.refused"), 0);
    newcomer.tell(centre);
    EXPECT_TRUE(run_until([&] { return logged_about("transport.handshake.failed", "is not a member yet"); }));
    EXPECT_TRUE(centre.sink->loops_of(newcomer.address).empty());
}

TEST_P(TlsOnIoLoops, EveryLoopProvesARenewedUid) {
    start_centre(SinkOn::IoLoops, secured(secrets_named("1"), loop_count));
    connect_members(secured(secrets_named("1"), 0));
    for (int renewal = 0; renewal < 2; ++renewal)
        centre.transport->renew_incarnation(centre.transport->next_incarnation().value());
    for (NumberingNode& peer : peers) {
        centre.transport->send(peer.address, Heartbeat{centre.address, 1, 0});
        ASSERT_TRUE(run_until([&] { return !peer.handler.messages.empty(); }));
        EXPECT_EQ(peer.handler.messages.back().peer, centre.self());
        EXPECT_TRUE(delivers(peer, centre));
    }
    EXPECT_EQ(total("transport.tls.refused"), 0);
}

} // namespace
} // namespace muster::test
