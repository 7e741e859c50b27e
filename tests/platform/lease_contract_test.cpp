// SPDX-License-Identifier: Apache-2.0
// The contract of Lease, for every implementation. leases.py starts the servers and names them in the
// environment.
#include <muster/cluster/sbr/lease.hpp>
#include <muster/node/file_lease.hpp>
#include <muster/node/in_memory_lease.hpp>
#include <muster/platform/lease.hpp>

#include "../node/lease_support.hpp"
#include "node/lease/local_locks.hpp"

#include <atomic>
#include <cerrno>
#include <sstream>
#include <thread>
#include <vector>

namespace {

using namespace muster;
using namespace muster::test;
using std::chrono::milliseconds;

constexpr milliseconds short_ttl{1000};

std::string environment(const char* name) {
    const char* const value = std::getenv(name);
    return value != nullptr ? value : "";
}

std::vector<std::string> backends() {
    std::vector<std::string> names{"memory", "file"};
    if (!environment("MUSTER_TEST_ETCD").empty()) names.emplace_back("etcd");
    if (!environment("MUSTER_TEST_KUBERNETES").empty()) names.emplace_back("kubernetes");
    return names;
}

platform::EtcdOptions etcd_of_environment() {
    platform::EtcdOptions etcd;
    std::istringstream endpoints{environment("MUSTER_TEST_ETCD")};
    for (std::string url; endpoints >> url;) etcd.endpoints.push_back(url);
    etcd.ca_file = environment("MUSTER_TEST_CA");
    etcd.certificate_file = environment("MUSTER_TEST_CERTIFICATE");
    etcd.key_file = environment("MUSTER_TEST_KEY");
    etcd.user = environment("MUSTER_TEST_USER");
    etcd.password_file = environment("MUSTER_TEST_PASSWORD");
    return etcd;
}

struct Owners {
    std::shared_ptr<Lease> a;
    std::shared_ptr<Lease> b;
};

/// Two owners of one lease, and their clock.
class LeaseTest : public testing::TestWithParam<std::string> {
protected:
    LeaseTest() : owners{lease_of("host-a:1"), lease_of("b:1")} {
        // Both watch from the start, as nodes do.
        for (const auto& lease : {owners.b, owners.a}) {
            const LeaseAnswer answer = ask(*lease, &Lease::probe);
            EXPECT_EQ(answer.outcome, LeaseOutcome::NotHeld) << answer.reason();
        }
    }
    std::shared_ptr<Lease> lease_of(const std::string& owner, const std::string& record = "lease") {
        const std::string name = directory.file(record); // differs for each test
        if (GetParam() == "memory") return std::make_shared<InMemoryLease>(store, name, owner, short_ttl);
        if (GetParam() == "file") return std::make_shared<FileLease>(name, owner, clock, short_ttl);
        const platform::LeaseOptions options{name, owner, short_ttl, std::chrono::seconds{30}, clock};
        if (GetParam() == "etcd") return platform::make_etcd_lease(options, etcd_of_environment()).value();
        const platform::KubernetesOptions kubernetes{
            environment("MUSTER_TEST_KUBERNETES"), environment("MUSTER_TEST_TOKEN"),
            environment("MUSTER_TEST_CA"), environment("MUSTER_TEST_KUBERNETES_NAMESPACE")};
        return platform::make_kubernetes_lease(options, kubernetes).value();
    }
    static LeaseOutcome run(Lease& lease, Operation operation) { return ask(lease, operation); }

    TemporaryDirectory directory;
    Instant now{std::chrono::hours{1}};
    std::function<Instant()> clock = [this] { return now; };
    std::shared_ptr<InMemoryLeaseStore> store = std::make_shared<InMemoryLeaseStore>(clock);
    Owners owners;
};

TEST_P(LeaseTest, OneOwnerAtATime) {
    EXPECT_EQ(run(*owners.a, &Lease::check), LeaseOutcome::NotHeld);
    EXPECT_EQ(run(*owners.a, &Lease::acquire), LeaseOutcome::Held);
    EXPECT_EQ(run(*owners.a, &Lease::check), LeaseOutcome::Held);
    EXPECT_EQ(run(*owners.b, &Lease::check), LeaseOutcome::NotHeld);
    EXPECT_EQ(run(*owners.b, &Lease::acquire), LeaseOutcome::NotHeld);
    EXPECT_EQ(run(*owners.a, &Lease::check), LeaseOutcome::Held);
}

TEST_P(LeaseTest, OwnersOfOneRecordReportOneIdentityThroughoutAndAnotherRecordDiffers) {
    const auto identity = [](const Lease& lease) {
        const LeaseRecordIdentity record = lease.record_identity();
        return record.name + ' ' + record.id;
    };
    const std::string first = identity(*owners.b);
    for (const Operation operation : {&Lease::check, &Lease::acquire, &Lease::renew, &Lease::release}) {
        run(*owners.a, operation);
        run(*owners.b, &Lease::check);
        EXPECT_EQ(identity(*owners.a), first);
        EXPECT_EQ(identity(*owners.b), first);
    }
    const auto other = lease_of("c:1", "other");
    run(*other, &Lease::probe);
    EXPECT_NE(identity(*other), first);
}

TEST_P(LeaseTest, IsFreeAfterRelease) {
    run(*owners.a, &Lease::acquire);
    EXPECT_EQ(run(*owners.a, &Lease::release), LeaseOutcome::NotHeld);
    EXPECT_EQ(run(*owners.a, &Lease::check), LeaseOutcome::NotHeld);
    EXPECT_EQ(run(*owners.b, &Lease::acquire), LeaseOutcome::Held);
}

TEST_P(LeaseTest, AnotherOwnersReleaseChangesNothing) {
    run(*owners.a, &Lease::acquire);
    EXPECT_EQ(run(*owners.b, &Lease::release), LeaseOutcome::NotHeld);
    EXPECT_EQ(run(*owners.a, &Lease::check), LeaseOutcome::Held);
}

TEST_P(LeaseTest, EndsByItselfWhenItIsNotRenewed) {
    run(*owners.a, &Lease::acquire);
    run(*owners.b, &Lease::check);
    now = now + short_ttl;
    EXPECT_EQ(run(*owners.a, &Lease::check), LeaseOutcome::NotHeld);
    EXPECT_EQ(run(*owners.a, &Lease::renew), LeaseOutcome::NotHeld);
    EXPECT_EQ(run(*owners.b, &Lease::acquire), LeaseOutcome::Held);
    EXPECT_EQ(run(*owners.a, &Lease::acquire), LeaseOutcome::NotHeld);
}

TEST_P(LeaseTest, RenewingAndAcquiringAgainStartTheTimeToLiveAnew) {
    run(*owners.a, &Lease::acquire);
    for (const Operation operation : {&Lease::renew, &Lease::acquire, &Lease::renew}) {
        now = now + milliseconds{900};
        EXPECT_EQ(run(*owners.a, operation), LeaseOutcome::Held);
        EXPECT_EQ(run(*owners.b, &Lease::acquire), LeaseOutcome::NotHeld);
    }
}

TEST_P(LeaseTest, RenewingDoesNotTakeWhatIsNotHeld) {
    EXPECT_EQ(run(*owners.a, &Lease::renew), LeaseOutcome::NotHeld);
    EXPECT_EQ(run(*owners.b, &Lease::acquire), LeaseOutcome::Held);
}

TEST_P(LeaseTest, ProbingChangesNothing) {
    run(*owners.a, &Lease::acquire);
    EXPECT_EQ(run(*owners.b, &Lease::probe), LeaseOutcome::NotHeld);
    EXPECT_EQ(run(*owners.a, &Lease::probe), LeaseOutcome::Held);
    EXPECT_EQ(run(*owners.a, &Lease::renew), LeaseOutcome::Held);
}

TEST_P(LeaseTest, ARestartedOwnerAcquiresItsOwnGrantAtOnce) {
    run(*owners.a, &Lease::acquire);
    owners.a = lease_of("host-a:1");
    EXPECT_EQ(run(*owners.a, &Lease::acquire), LeaseOutcome::Held);
}

TEST_P(LeaseTest, OfSimultaneousAcquirersExactlyOneWins) {
    std::vector<std::shared_ptr<Lease>> leases;
    std::vector<Answers> answers(6);
    for (std::size_t i = 0; i < answers.size(); ++i) leases.push_back(lease_of("owner-" + std::to_string(i)));
    for (std::size_t i = 0; i < answers.size(); ++i) leases[i]->acquire(answers[i].done());
    for (Answers& one : answers) one.wait();
    int winners = 0;
    for (std::size_t i = 0; i < answers.size(); ++i) {
        LeaseAnswer answer = answers[i].wait();
        // A FileLease waits only a second for the file lock, and the winner's write can take longer.
        if (answer.error && answer.error->cause.value() == EWOULDBLOCK)
            answer = ask(*leases[i], &Lease::acquire);
        EXPECT_NE(answer.outcome, LeaseOutcome::Failed) << answer.reason();
        winners += answer.outcome == LeaseOutcome::Held ? 1 : 0;
    }
    EXPECT_EQ(winners, 1);
}

INSTANTIATE_TEST_SUITE_P(Backends, LeaseTest, testing::ValuesIn(backends()),
                         [](const auto& param) { return param.param; });

TEST(FileLease, OfManyThreadsExactlyOneGetsIt) {
    const TemporaryDirectory directory;
    for (int round = 0; round < 20; ++round) {
        const std::string path = directory.file(std::to_string(round));
        std::atomic<int> held{0};
        std::vector<std::thread> threads;
        for (int i = 0; i < 6; ++i)
            threads.emplace_back([&, i] {
                FileLease lease(path, "owner-" + std::to_string(i));
                held += ask(lease, &Lease::acquire).outcome == LeaseOutcome::Held ? 1 : 0;
            });
        for (auto& thread : threads) thread.join();
        EXPECT_EQ(held, 1);
    }
}

TEST(FileLease, RecognisesNfsMountsWithLocalLocks) {
    const auto option = [](const std::string& type, const std::string& options) {
        const std::string mountinfo = "1 0 0:5 / /other rw - nfs h:/o rw,nolock\n"
                                      "2 0 0:52 / /mnt rw shared:1 - " +
                                      type + " h:/x " + options + "\n";
        return local_lock_option(mountinfo, "0:52").value_or("none");
    };
    EXPECT_EQ(option("nfs", "rw,vers=3,nolock,proto=tcp"), "nolock");
    EXPECT_EQ(option("nfs", "rw,local_lock=flock,addr=10.0.0.1"), "local_lock=flock");
    EXPECT_EQ(option("nfs4", "rw,local_lock=all"), "local_lock=all");
    EXPECT_EQ(option("nfs4", "rw,local_lock=none"), "none");
    EXPECT_EQ(option("nfs", "rw,local_lock=posix"), "none");
    EXPECT_EQ(option("ext4", "rw,nolock"), "none");
}

TEST(FileLease, AShorterOwnerAfterALongerOneIsReadRight) {
    const TemporaryDirectory directory;
    const std::string path = directory.file("lease");
    FileLease long_owner(path, std::string(500, 'x'));
    FileLease short_owner(path, "y");
    EXPECT_EQ(ask(long_owner, &Lease::acquire).outcome, LeaseOutcome::Held);
    EXPECT_EQ(ask(long_owner, &Lease::release).outcome, LeaseOutcome::NotHeld);
    EXPECT_EQ(ask(short_owner, &Lease::acquire).outcome, LeaseOutcome::Held);
    EXPECT_EQ(ask(short_owner, &Lease::check).outcome, LeaseOutcome::Held);
    EXPECT_EQ(ask(long_owner, &Lease::check).outcome, LeaseOutcome::NotHeld);
}

} // namespace
