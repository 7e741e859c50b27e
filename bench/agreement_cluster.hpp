// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A cluster to be measured: members on one Runtime over real TCP, who tell when they see something happen to
/// a member, and guests, members in processes of their own that can be killed or stopped.
#include <array>
#include <cstddef>
#include <deque>
#include <fmt/format.h>
#include <limits>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/node/daemon.hpp>
#include <muster/node/in_memory_lease.hpp>
#include <muster/transport/tcp.hpp>
#include <mutex>
#include <optional>
#include <semaphore>
#include <sys/prctl.h>
#include <vector>

#include "processes.hpp"

namespace muster::bench {

inline constexpr std::string_view agreement = "agreement"; ///< the program, in its errors

/// Of all nodes and guests; chosen before there are any.
inline FailureDetectorSettings detection = FailureDetectorSettings::lan();
inline TlsOptions encryption;
inline SameHost same_host = SameHost::Off;  ///< off: the nodes stand for those of many hosts
inline std::optional<SbrSettings> resolver; ///< none: nobody decides about the dead

/// When one member has seen what happen to the watched one. Any thread, and any process that shares it.
struct Sighting {
    enum What : std::uint8_t { Up, Left, Unreachable, Removed, Count };
    static constexpr double never = std::numeric_limits<double>::infinity();

    void watch(const Address& subject) {
        watched_port = *subject.port;
        for (auto& time : at) time = never;
    }
    void note(const ClusterEvent& event) {
        What what = Count;
        if (std::holds_alternative<MemberUp>(event)) what = Up;
        if (std::holds_alternative<MemberLeft>(event)) what = Left;
        if (std::holds_alternative<UnreachableMember>(event)) what = Unreachable;
        if (std::holds_alternative<MemberRemoved>(event)) what = Removed;
        if (what == Count) return;
        if (what == Up && ++ups == ups_awaited) all_up_at = seconds_now();
        if (*member_of(event)->address().port == watched_port && at[what] == never) at[what] = seconds_now();
    }

    std::atomic<int> watched_port; ///< all members are on one host
    std::array<std::atomic<double>, Count> at;
    std::atomic<std::size_t> ups;
    std::atomic<std::size_t> ups_awaited;
    std::atomic<double> all_up_at = never;
};

inline constexpr auto sighted_events = EventCategory::Member | EventCategory::Reachability;

/// A node whose port the system chose.
struct ListeningNode {
    explicit ListeningNode(net::Runtime& runtime) {
        TcpTransportOptions options;
        options.cluster_name = "bench";
        options.same_host = same_host;
        options.tls = encryption;
        auto listening = TcpClusterTransport::listen(runtime, options);
        if (!listening) fail(agreement, listening.error().message());
        transport = std::move(*listening);
        address = transport->self().address();
    }
    void join(net::Runtime& runtime, const std::vector<Address>& seeds) {
        DaemonConfig config;
        config.cluster.failure_detector = detection;
        config.cluster.seed_nodes = seeds;
        config.sbr = resolver;
        if (resolver && resolver->strategy == "keep-referee") config.sbr->referee = seeds.front();
        if (resolver && resolver->strategy == "lease-majority") {
            // One store for each process will do: the other side is dead, and asks for no lease.
            static const auto store =
                std::make_shared<InMemoryLeaseStore>([&runtime] { return runtime.monotonic_now(); });
            config.sbr->lease_implementation = "memory";
            config.lease = std::make_shared<InMemoryLease>(store, "bench", address.to_string());
        }
        auto started = spawn_daemon(runtime, std::move(transport), std::move(config));
        if (!started) fail(agreement, started.error().message());
        daemon = std::move(*started);
    }

    std::shared_ptr<ClusterTransport> transport; ///< until join()
    Address address;
    ClusterDaemonHandle daemon;
};

/// A member in a process of its own, forked before the Runtime of the others exists.
class Guest {
public:
    /// `make_runtime` runs in the new process, once the guest is called in.
    template <class MakeRuntime>
    explicit Guest(MakeRuntime make_runtime) : shared_(shared_by_all<Shared>(agreement)) {
        int ends[2];
        if (pipe(ends) != 0) fail(agreement, std::strerror(errno));
        pid_ = fork();
        if (pid_ < 0) fail(agreement, std::strerror(errno));
        if (pid_ == 0) {
            close(ends[1]);
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            char byte = 0;
            if (read(ends[0], &byte, 1) == 1) live(*make_runtime());
            _exit(0);
        }
        close(ends[0]);
        call_ = ends[1];
    }
    ~Guest() {
        send(SIGKILL);
        waitpid(pid_, nullptr, 0);
        close(call_);
    }
    Guest(const Guest&) = delete;
    Guest& operator=(const Guest&) = delete;

    /// From now on a callback holds its loop for 1 s of every 5 s.
    void block() { shared_.blocks = true; }
    void join(const Address& seed) {
        shared_.seed_port = *seed.port;
        if (write(call_, "!", 1) != 1) fail(agreement, std::strerror(errno));
    }
    /// Known soon after join().
    std::optional<Address> address() const {
        const int port = shared_.port;
        if (port == 0) return std::nullopt;
        return Address::remote("akka.tcp", "bench", "127.0.0.1", static_cast<std::uint16_t>(port));
    }
    void send(int signal) const { kill(pid_, signal); }
    Sighting& sighting() noexcept { return shared_.sighting; }
    pid_t process() const noexcept { return pid_; }

private:
    struct Shared {
        std::atomic<int> seed_port;
        std::atomic<int> port;
        std::atomic<bool> blocks;
        Sighting sighting;
    };
    void block_now_and_then(net::Runtime& runtime) {
        runtime.schedule(runtime.monotonic_now() + std::chrono::seconds{4}, [this, &runtime] {
            if (shared_.blocks) usleep(1'000'000);
            block_now_and_then(runtime);
        });
    }
    void live(net::Runtime& runtime) {
        ListeningNode node{runtime};
        const auto port = static_cast<std::uint16_t>(shared_.seed_port.load());
        const int own = *node.address.port;
        node.join(runtime, {Address::remote("akka.tcp", "bench", "127.0.0.1", port)});
        const SubscriptionHandle events = node.daemon.events().subscribe(
            sighted_events, [this](const ClusterEvent& event) { shared_.sighting.note(event); });
        shared_.port = own;
        block_now_and_then(runtime);
        runtime.run();
    }

    Shared& shared_;
    pid_t pid_ = -1;
    int call_ = -1;
};

/// The members run on the Runtime's own thread; everything here is called from another one.
class Cluster {
public:
    /// `residents`: further members, each in its own process, who join and observe like the `nodes`.
    Cluster(net::Runtime& runtime, std::size_t nodes, std::size_t seeds, std::deque<Guest>& residents)
        : runtime_(runtime), residents_(residents), own_sightings_(nodes) {
        runtime.start_thread();
        on_loop([&] {
            for (std::size_t i = 0; i < nodes; ++i) nodes_.emplace_back(runtime);
        });
        for (std::size_t i = 0; i < std::min(seeds, nodes); ++i) seeds_.push_back(nodes_[i].address);
        for (Sighting& sighting : own_sightings_) sightings_.push_back(&sighting);
        for (Guest& resident : residents_) sightings_.push_back(&resident.sighting());
    }

    /// All at once. Seconds until each has seen all others come up.
    double join() {
        for (Sighting* sighting : sightings_) sighting->ups_awaited = sightings_.size();
        const double began = seconds_now();
        on_loop([&] {
            for (std::size_t i = 0; i < nodes_.size(); ++i) {
                nodes_[i].join(runtime_, seeds_);
                subscriptions_.push_back(nodes_[i].daemon.events().subscribe(
                    sighted_events, [this, i](const ClusterEvent& event) { on_event(i, event); }));
            }
        });
        for (Guest& resident : residents_) resident.join(seeds_.front());
        const auto all_up = [&] {
            return span_of([](const Sighting& s) { return s.all_up_at.load(); }).last;
        };
        wait_until([&] { return all_up() != Sighting::never; }, "the nodes do not come to agree");
        return all_up() - began;
    }

    /// What is seen of `subject` from now on is in seen().
    void watch(const Address& subject) {
        for (Sighting* sighting : sightings_) sighting->watch(subject);
    }
    /// When the first and the last member saw something.
    struct Span {
        double first = Sighting::never;
        double last = 0;
    };
    Span seen(Sighting::What what) const {
        return span_of([what](const Sighting& s) { return s.at[what].load(); });
    }
    void wait_until_seen(Sighting::What what, std::string_view otherwise) {
        wait_until([&] { return seen(what).last != Sighting::never; }, otherwise);
    }
    template <class Condition>
    void wait_until(Condition condition, std::string_view otherwise) {
        const double patience = seconds_now() + 60;
        while (!condition()) {
            if (seconds_now() > patience) fail(agreement, otherwise);
            usleep(1000);
        }
    }

    /// A guest comes up, seen by everybody.
    Address admit(Guest& guest) {
        guest.join(seeds_.front());
        wait_until([&] { return guest.address().has_value(); }, "a guest does not start");
        Address address = *guest.address();
        wait_until([&] { return is_up_everywhere(address); }, "a guest does not come up");
        return address;
    }
    /// One more member on the same Runtime, which is not an observer.
    std::unique_ptr<ListeningNode> enter() {
        std::unique_ptr<ListeningNode> node;
        on_loop([&] {
            node = std::make_unique<ListeningNode>(runtime_);
            watch(node->address);
            node->join(runtime_, seeds_);
        });
        return node;
    }
    void down(const Address& member) { nodes_.front().daemon.down(member); }

    struct Accusations {
        std::size_t unreachable = 0; ///< of members on this Runtime by another
        std::size_t removed = 0;     ///< members on this Runtime, and how often
        std::size_t guests_removed = 0;
    };
    /// Since the last call.
    Accusations take_accusations() {
        const std::scoped_lock lock{mutex_};
        return std::exchange(accusations_, {});
    }
    std::size_t size() const noexcept { return nodes_.size(); }
    bool is_anybody_unreachable() const {
        return std::ranges::any_of(nodes_, [](const ListeningNode& node) {
            return !node.daemon.snapshot().state->unreachable_addresses().empty();
        });
    }

private:
    /// Runs `action` there, and waits for it.
    template <class Action>
    void on_loop(Action action) {
        std::binary_semaphore done{0};
        runtime_.post([&] {
            action();
            done.release();
        });
        done.acquire();
    }
    bool is_up_everywhere(const Address& address) const {
        return std::ranges::all_of(nodes_, [&](const ListeningNode& node) {
            const DaemonSnapshot snapshot = node.daemon.snapshot();
            return std::ranges::any_of(snapshot.members(), [&](const Member& member) {
                return member.address() == address && member.status() == MemberStatus::Up;
            });
        });
    }
    bool is_own(const Address& address) const {
        return std::ranges::any_of(nodes_,
                                   [&](const ListeningNode& n) { return n.address.port == address.port; });
    }
    template <class TimeOf>
    Span span_of(TimeOf time_of) const {
        Span span;
        for (const Sighting* sighting : sightings_) {
            const double time = time_of(*sighting);
            span = {std::min(span.first, time), std::max(span.last, time)};
        }
        return span;
    }
    void on_event(std::size_t observer, const ClusterEvent& event) {
        own_sightings_[observer].note(event);
        if (const auto* accused = std::get_if<UnreachableMember>(&event)) {
            const std::scoped_lock lock{mutex_};
            accusations_.unreachable += is_own(accused->member.address()) ? 1 : 0;
        } else if (const auto* gone = std::get_if<MemberRemoved>(&event)) {
            const std::scoped_lock lock{mutex_};
            ++(is_own(gone->member.address()) ? accusations_.removed : accusations_.guests_removed);
        }
    }

    net::Runtime& runtime_;
    std::deque<Guest>& residents_;
    std::vector<ListeningNode> nodes_;
    std::vector<Address> seeds_;
    std::vector<Sighting> own_sightings_;
    std::vector<Sighting*> sightings_; ///< these, and the residents'
    std::mutex mutex_;                 ///< for accusations_
    Accusations accusations_;
    std::vector<SubscriptionHandle> subscriptions_;
};

} // namespace muster::bench
