// SPDX-License-Identifier: Apache-2.0
// The traffic of actor_workloads with no library: the baseline of the actor benchmarks. Prints one JSON line.
//
//     peer_ideal actors=1000
//
// The sender writes numbered frames to a blocking socket, and the receiver calls each recipient's handler
// through a table. There are no names, locks, acknowledgements or event loop. Each process has a core of its
// own.
#include "../actor_meter.hpp"
#include "sockets.hpp"

namespace {

using namespace muster::bench;

constexpr std::string_view program = "ideal";
constexpr std::size_t send_bytes = 64 << 10;
constexpr std::size_t receive_bytes = 256 << 10;

/// A frame is this and its payload: one byte more than muster's shortest tell.
struct FrameHead {
    std::uint32_t payload_bytes, recipient, sender, manifest;
};

/// The n-th CPU that this process may use, if it has that many.
void pin_to_allowed(int n) {
    cpu_set_t allowed;
    if (sched_getaffinity(0, sizeof allowed, &allowed) != 0) return;
    for (int cpu = 0; cpu < CPU_SETSIZE; ++cpu)
        if (CPU_ISSET(cpu, &allowed) && n-- == 0) pin_to(cpu);
}

/// BBR's pacing makes loopback erratic, so muster uses cubic there. Where that is refused, the default stays.
int prefer_cubic(int fd) {
    constexpr std::string_view cubic = "cubic";
    setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, cubic.data(), cubic.size());
    return fd;
}

[[noreturn]] void run_sender(const Workload& workload, int fd) {
    struct Handle {
        std::uint32_t node, actor;
    };
    std::vector<Handle> accounts(workload.actors);
    for (std::uint32_t i = 0; i < workload.actors; ++i) accounts[i] = {0, i};
    const std::vector<Handle> clients = accounts;
    std::vector<std::byte> buffer(send_bytes + sizeof(FrameHead) +
                                  std::max(Traffic::mixed_bytes_max, workload.payload));
    std::byte* const begin = buffer.data();
    for (Traffic traffic{workload, 0};;) {
        std::size_t used = 0;
        while (used < send_bytes) {
            const Message message = traffic.next();
            const FrameHead head{static_cast<std::uint32_t>(message.payload.size()),
                                 accounts[message.recipient].actor, clients[message.sender].actor, 0};
            std::memcpy(begin + used, &head, sizeof head);
            std::memcpy(begin + used + sizeof head, message.payload.data(), head.payload_bytes);
            used += sizeof head + head.payload_bytes;
        }
        send_all(program, fd, begin, used);
    }
}

class Receiver {
public:
    Receiver(std::size_t actors, Tally& tally) : accounts_(actors), tally_(tally) {
        for (Account& account : accounts_) table_.push_back({&deposit, &account});
    }

    [[noreturn]] void run(int fd) {
        std::vector<std::byte> buffer(receive_bytes);
        for (std::size_t kept = 0;;) {
            const ssize_t received = recv(fd, buffer.data() + kept, buffer.size() - kept, 0);
            if (received <= 0) fail(program, "the connection ended early");
            std::span<const std::byte> unread{buffer.data(), kept + static_cast<std::size_t>(received)};
            while (deliver_batch(unread)) {
            }
            kept = unread.size();
            std::memmove(buffer.data(), unread.data(), kept);
        }
    }

private:
    struct Frame {
        FrameHead head;
        const std::byte* payload;
    };
    /// A cache line per actor, as a library has for its handler.
    struct alignas(64) Account {
        std::uint64_t balance = 0;
        std::uint32_t last_sender = 0;
    };
    struct Recipient {
        void (*handler)(Account&, const Frame&);
        Account* account;
    };

    static void deposit(Account& account, const Frame& frame) {
        account.balance += std::to_integer<std::uint64_t>(*frame.payload);
        account.last_sender = frame.head.sender;
    }

    /// Three passes, so that the cache misses of a batch overlap. False once `unread` has no whole frame
    /// left.
    bool deliver_batch(std::span<const std::byte>& unread) {
        std::array<Frame, 64> frames;
        std::size_t count = 0;
        for (; count < frames.size() && unread.size() >= sizeof(FrameHead); ++count) {
            Frame& frame = frames[count];
            std::memcpy(&frame.head, unread.data(), sizeof(FrameHead));
            const std::size_t frame_bytes = sizeof(FrameHead) + frame.head.payload_bytes;
            if (frame_bytes > unread.size()) break;
            if (frame.head.recipient >= table_.size()) fail(program, "a frame names no recipient");
            __builtin_prefetch(&table_[frame.head.recipient]);
            frame.payload = unread.data() + sizeof(FrameHead);
            unread = unread.subspan(frame_bytes);
        }
        const std::span batch{frames.data(), count};
        for (const Frame& frame : batch) __builtin_prefetch(table_[frame.head.recipient].account, 1);
        for (const Frame& frame : batch) {
            const Recipient& recipient = table_[frame.head.recipient];
            recipient.handler(*recipient.account, frame);
        }
        tally_.add(count);
        return count == frames.size();
    }

    std::vector<Account> accounts_;
    std::vector<Recipient> table_;
    Tally& tally_;
};

} // namespace

int main(int argc, char** argv) {
    const Options options{program, argc, argv};
    const Workload workload{program, options};
    if (workload.threads != 1 || workload.asks != 0 || workload.rate != 0)
        fail(program, "threads, asks and rate are not supported");
    if (sizeof(FrameHead) + workload.payload > receive_bytes)
        fail(program, "payload: a frame must fit into 256 KiB");
    const BlockingListener listener{program, false};
    measure(
        program, workload,
        [&](Meter& meter) {
            pin_to_allowed(1);
            Receiver receiver{workload.actors, meter.tallies[0]};
            meter.port = 1; // only says "ready": the sender has inherited the listener
            receiver.run(prefer_cubic(listener.accept_one(options)));
        },
        [&](Meter&) {
            pin_to_allowed(0);
            run_sender(workload, prefer_cubic(listener.connect_one(options)));
        });
}
