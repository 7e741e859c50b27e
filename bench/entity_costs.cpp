// SPDX-License-Identifier: Apache-2.0
// What Actors cost on one node, without a network. Prints one JSON line.
//
//     entity_costs mode=idle count=1000000
//
// With mode=idle, timers or suspended each of `count` keys starts, sets a timer, or has a turn that sleeps
// until all have one. The figures are per key, include its start, and leave out the entity's own field. With
// mode=turns, 1000 keys get `count` messages, and the figures are the allocations per message.
#include "actor_meter.hpp"
#include "allocations.hpp"
#include <malloc.h>
#include <muster/muster.hpp>
#include <muster/sharding/actors.hpp>

namespace {

using namespace muster;
using namespace std::chrono_literals;
using boost::asio::awaitable;

constexpr std::string_view program = "entity_costs";

struct Touch {
    static constexpr auto manifest = "touch";
};
struct Turn {
    static constexpr auto manifest = "turn";
};
struct Arm {
    static constexpr auto manifest = "arm";
};
struct Nap {
    static constexpr auto manifest = "nap";
};
struct Counts {
    std::size_t begun = 0;
    std::size_t ended = 0;
    std::chrono::milliseconds pause{};
};

class Subject : public Actor<Subject, Touch, Turn, Arm, Nap> {
public:
    explicit Subject(Counts& counts) noexcept : counts_(counts) {}
    void on(Touch /*message*/) { ++counts_.ended; }
    awaitable<void> on(Turn /*message*/) {
        ++counts_.ended;
        co_return;
    }
    void on(Arm /*message*/) {
        ++counts_.begun;
        start_timer("t", Touch{}, counts_.pause);
    }
    awaitable<void> on(Nap /*message*/) {
        ++counts_.begun;
        co_await sleep(counts_.pause);
        ++counts_.ended;
    }

private:
    Counts& counts_;
};

double heap_bytes() {
    const struct mallinfo2 heap = mallinfo2();
    return static_cast<double>(heap.uordblks + heap.hblkhd);
}

class Bench {
public:
    Bench() {
        run_until([this] { return subjects_.group().status().running.size() == subjects_.group().count(); });
    }

    template <class Message>
    void tell(std::size_t messages, std::size_t keys) {
        for (std::size_t i = 0; i < messages; ++i) {
            run_until([&] { return subjects_.tell(std::to_string(i % keys), Message{}).has_value(); });
            if (i % 1024 == 0) runtime_->run_until(runtime_->monotonic_now() + 1us);
        }
    }
    template <class Done>
    void run_until(Done done) {
        while (!done()) runtime_->run_until(runtime_->monotonic_now() + 1ms);
    }

    Counts counts;

private:
    const std::unique_ptr<net::Runtime> runtime_ = make_runtime().value();
    Node node_ = start_node(*runtime_, "bench", "127.0.0.1:0", {}).value();
    const Actors<Subject> subjects_ =
        Actors<Subject>::start(node_, {.name = "subjects", .turn_timeout = 1h}, std::ref(counts)).value();
};

template <class Message>
double allocations_per_message(Bench& bench, std::size_t count) {
    const std::uint64_t before = bench::allocations();
    bench.counts.ended = 0;
    bench.tell<Message>(count, 1000);
    bench.run_until([&] { return bench.counts.ended == count; });
    return static_cast<double>(bench::allocations() - before) / static_cast<double>(count);
}

template <class Message>
void measure(Bench& bench, std::size_t count) {
    const auto cpu_seconds = [] { return bench::Reading::cpu_seconds_of(program, getpid()); };
    const double bytes_before = heap_bytes();
    const double cpu_before = cpu_seconds();
    bench.tell<Message>(count, count);
    bench.run_until([&] { return std::max(bench.counts.begun, bench.counts.ended) == count; });
    if (bench.counts.begun != 0 && bench.counts.ended != 0) bench::fail(program, "the pause was too short");
    const double bytes = heap_bytes() - bytes_before;
    bench.run_until([&] { return bench.counts.ended == count; });
    const auto keys = static_cast<double>(count);
    std::printf("{\"bytes_per_key\": %.1f, \"cpu_ns_per_key\": %.1f}\n", bytes / keys - sizeof(void*),
                (cpu_seconds() - cpu_before) * 1e9 / keys);
}

} // namespace

int main(int argc, char** argv) {
    const bench::Options options{program, argc, argv};
    const std::string mode{options.text("mode", "idle")};
    const std::size_t count = bench::BoundedNumber{program, options}("count", 100'000, 1, 10'000'000);
    Bench bench;
    bench.counts.pause = 200ms + std::chrono::milliseconds{count / (mode == "timers" ? 70 : 40)};
    if (mode == "idle") {
        measure<Touch>(bench, count);
    } else if (mode == "timers") {
        measure<Arm>(bench, count);
    } else if (mode == "suspended") {
        measure<Nap>(bench, count);
    } else if (mode == "turns") {
        allocations_per_message<Turn>(bench, count);
        const double plain = allocations_per_message<Touch>(bench, count);
        std::printf("{\"plain_allocations\": %.4f, \"turn_allocations\": %.4f}\n", plain,
                    allocations_per_message<Turn>(bench, count));
    } else {
        bench::fail(program, "mode: use idle, timers, suspended or turns");
    }
}
