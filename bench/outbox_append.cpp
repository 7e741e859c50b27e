// SPDX-License-Identifier: Apache-2.0
// What does it cost a thread to queue a tell of 64 bytes for another node, alone and beside others?
//
// The argument is how many tells a call has. One of the threads takes away what is queued, as the loop does
// that sends it, so that the memory stays the same.
#include <benchmark/benchmark.h>
#include <cstdint>
#include <memory>
#include <muster/wire/frame.hpp>
#include <transport/sending/outbox.hpp>
#include <vector>

namespace {

using namespace muster;
using namespace muster::transport;

constexpr std::size_t bytes_max = 1U << 30U;
/// Tells of one thread between two looks whether something is to be taken away.
constexpr std::int64_t tells_between = 1024;

const std::vector<std::byte> payload(64);
const Tell tell{"akka.tcp://bench@127.0.0.1:2552/user/sink", "bench", payload, std::nullopt};
std::unique_ptr<Outbox> outbox;

void set_up(const benchmark::State&) {
    outbox = std::make_unique<Outbox>(ChunkPool::create(), Outbox::Limits{.bytes_max = bytes_max});
    outbox->begin(true);
    outbox->put(tell, wire::tell_frame_bytes(tell)); // gives its texts numbers
}
void tear_down(const benchmark::State&) { outbox.reset(); }

void append(benchmark::State& state) {
    const std::vector<Tell> tells(static_cast<std::size_t>(state.range(0)), tell);
    std::vector<Slice> taken;
    std::int64_t appended = 0;
    for (auto _ : state) {
        if (outbox->put_interned(tells).tells != tells.size()) state.SkipWithError("there is room");
        appended += state.range(0);
        if (state.thread_index() == 0 && appended % tells_between == 0) {
            const Outbox::Batch batch = outbox->take(taken, bytes_max);
            taken.clear();
            outbox->sent(batch.bytes);
        }
    }
    state.SetItemsProcessed(appended);
}
BENCHMARK(append)
    ->Setup(set_up)
    ->Teardown(tear_down)
    ->Arg(1)
    ->Arg(64)
    ->Threads(1)
    ->Threads(2)
    ->Threads(4)
    ->UseRealTime();

} // namespace

BENCHMARK_MAIN();
