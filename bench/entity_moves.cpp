// SPDX-License-Identifier: Apache-2.0
// What moving shards costs, with one process per node. Prints one JSON line.
//
//     entity_moves mode=rolling rate=100000     five hosts are replaced in turn, while a client sends tells
//     entity_moves mode=rolling keys=1000000    to that many entities, which all exist before it begins
//     entity_moves mode=freeze                  SIGSTOP of the oldest of three hosts; stable_after_ms=20000
//     entity_moves mode=crash                   SIGKILL over TCP; both take hosts=3 and failover_after_ms=0
//     entity_moves mode=crash calm_ms=7000      that long after the last join; by default right after it
//     entity_moves mode=shards shards=10000     four hosts start in turn, and the oldest leaves
#include "entity_cluster.hpp"

namespace {

using namespace muster;
using namespace std::chrono_literals;
using bench::EntityCluster;
using bench::seconds_now;
using bench::Slot;

constexpr std::string_view program = "entity_moves";
constexpr std::size_t default_shards = 100;
/// Enough to find a key of every shard.
constexpr std::size_t probed_keys = 10'000;

/// Shared with the client process.
struct Client {
    std::atomic<bool> must_stop, has_stopped;
    std::atomic<std::uint64_t> sent;
    std::array<std::atomic<double>, default_shards> asked_at; ///< the latest ask that a shard has answered
};

std::vector<Slot*> start_hosts(EntityCluster& cluster, std::size_t count) {
    std::vector<Slot*> hosts;
    while (hosts.size() < count) cluster.host(*hosts.emplace_back(&cluster.start_member()));
    return hosts;
}

/// Delays count from the scheduled time, so a sender that is held up hides no pause.
void send_tells(const Entities& entities, Client& client, double rate, std::uint64_t keys) {
    bench::NumberedPath key{"key-"};
    const double start = seconds_now();
    for (std::uint64_t i = 0; !client.must_stop; client.sent = ++i) {
        const double due = start + static_cast<double>(i) / rate;
        while (seconds_now() < due) usleep(200);
        std::array<std::byte, 64> payload{};
        std::memcpy(payload.data(), &due, sizeof due);
        for (TellResult told;
             (told = entities.tell(key.of(i % keys), {.payload = payload})) != TellResult::Queued;) {
            if (told != TellResult::Full) bench::fail(program, to_string(told));
            usleep(200);
        }
    }
    client.has_stopped = true;
    for (;;) pause();
}

/// Returns the longest delay since the last call.
double take_delay_ms(const EntityCluster& cluster) {
    double longest = 0;
    for (Slot& slot : cluster.slots()) longest = std::max(longest, slot.delay_max.exchange(0));
    return longest * 1e3;
}

void measure_rolling_restart(EntityCluster& cluster, double rate, std::uint64_t keys) {
    const auto hosts = start_hosts(cluster, 5);
    auto& client = bench::shared_by_all<Client>(program);
    cluster.start_client([&](const Entities& entities) { send_tells(entities, client, rate, keys); });
    cluster.wait_for([&] { return client.sent >= keys; });
    std::this_thread::sleep_for(500ms);
    take_delay_ms(cluster);
    std::this_thread::sleep_for(1s);
    const double calm_ms = take_delay_ms(cluster);
    for (Slot* const host : hosts) {
        cluster.leave(*host);
        cluster.host(cluster.start_member());
        std::this_thread::sleep_for(200ms);
    }
    client.must_stop = true;
    cluster.wait_for([&] { return client.has_stopped.load(); });
    const auto missing = [&] {
        auto count = static_cast<std::int64_t>(client.sent);
        for (const Slot& slot : cluster.slots()) count -= static_cast<std::int64_t>(slot.handled);
        return count;
    };
    cluster.wait_for(
        [&, deadline = seconds_now() + 5] { return missing() == 0 || seconds_now() > deadline; });
    fmt::print(R"({{"keys":{},"n":{},"lost":{},"delay_ms_max":{:.1f},"calm_delay_ms_max":{:.1f}}})"
               "\n",
               keys, client.sent.load(), missing(), take_delay_ms(cluster), calm_ms);
}

/// Asks every shard every 20 ms, which is the resolution of the result.
void probe_shards(const Entities& entities, Client& client) {
    std::array<std::string, default_shards> key_of;
    for (std::size_t i = 0; i < probed_keys; ++i)
        key_of[entities.group().shard_of(std::to_string(i))] = std::to_string(i);
    for (;; usleep(20'000))
        for (std::size_t shard = 0; shard < default_shards; ++shard)
            entities.async_ask(key_of[shard], text(""), 200ms,
                               [&client, shard, at = seconds_now()](const result<Answer>& reply) {
                                   if (reply) client.asked_at[shard] = at;
                               });
}

void measure_failover(EntityCluster& cluster, std::size_t hosts, int signal,
                      std::chrono::milliseconds stable_after, std::chrono::milliseconds calm) {
    const pid_t victim = start_hosts(cluster, hosts).front()->pid;
    auto& client = bench::shared_by_all<Client>(program);
    cluster.start_client([&](const Entities& entities) { probe_shards(entities, client); });
    std::this_thread::sleep_for(calm);
    // Not EntityCluster::wait_for(), to which the victim's end is a failure.
    const auto wait_for_replies_to_asks_after = [&](double time) {
        while (std::ranges::any_of(client.asked_at, [&](const auto& at) { return at <= time; })) usleep(1000);
    };
    wait_for_replies_to_asks_after(seconds_now());
    const double died = seconds_now();
    kill(victim, signal);
    siginfo_t ignored{};
    waitid(P_PID, static_cast<id_t>(victim), &ignored, WEXITED | WSTOPPED | WNOWAIT);
    wait_for_replies_to_asks_after(seconds_now());
    fmt::print(R"({{"failover_s":{:.3f},"stable_after_s":{}}})"
               "\n",
               seconds_now() - died, stable_after / 1s);
}

/// The members are Up beforehand, so that the cost of processes and joins does not dilute that of shards.
void measure_shards(EntityCluster& cluster) {
    for (int i = 0; i < 4; ++i) cluster.start_member();
    const double cpu = cluster.cpu_seconds();
    const double began = seconds_now();
    for (Slot& slot : cluster.slots()) cluster.host(slot);
    cluster.leave(cluster.slots().front());
    fmt::print(R"({{"cpu_ms":{:.1f},"wall_ms":{:.1f}}})"
               "\n",
               (cluster.cpu_seconds() - cpu) * 1e3, (seconds_now() - began) * 1e3);
}

} // namespace

int main(int argc, char** argv) {
    const bench::Options options{program, argc, argv};
    const std::string mode = options.text("mode", "rolling");
    const auto backend = parse_backend(options.text("backend", "auto"));
    const long shards = mode == "shards" ? options.number("shards", 1000) : long{default_shards};
    const long rate = options.number("rate", 100'000);
    const long keys = options.number("keys", 1'000'000);
    const long hosts = options.number("hosts", 3);
    if (hosts < 3 || hosts > 50) bench::fail(program, "hosts: use 3 to 50");
    if (!backend) bench::fail(program, "backend: use auto, uring or epoll");
    if (shards < 100 || shards > long{ShardGroup::count_max})
        bench::fail(program, "shards: use 100 to 65536");
    if (keys < 1) bench::fail(program, "keys: use 1 or more");
    if (rate < 1) bench::fail(program, "rate: use 1 or more");

    RemoteAdapterConfig config;
    config.transport.cluster_name = "moves";
    config.transport.same_host = SameHost::Off;
    SbrSettings& resolver = config.daemon.sbr.emplace();
    resolver.failover_after = 1ms * options.number("failover_after_ms", 0);
    resolver.stable_after = 1ms * options.number("stable_after_ms", resolver.stable_after / 1ms);

    const bool is_failover = mode == "crash" || mode == "freeze";
    // Every host needs a shard, and Spread leaves some of 50 without one.
    EntityCluster cluster{program, *backend, config, static_cast<std::size_t>(shards),
                          is_failover ? ShardPlacement::Balanced : ShardPlacement::Spread};
    if (mode == "rolling")
        measure_rolling_restart(cluster, static_cast<double>(rate), static_cast<std::uint64_t>(keys));
    else if (is_failover)
        measure_failover(cluster, static_cast<std::size_t>(hosts), mode == "freeze" ? SIGSTOP : SIGKILL,
                         resolver.stable_after, 1ms * options.number("calm_ms", 0));
    else if (mode == "shards")
        measure_shards(cluster);
    else
        bench::fail(program, "mode: use rolling, crash, freeze or shards");
}
