// SPDX-License-Identifier: Apache-2.0
// Creates two network namespaces, and carries the packets between them as a link of this shape would:
//
//     delay_line mbit=100 round_trip_us=30000 queue_us=30000
//
// Its commands (commands.hpp) are `begin LOSS_PERCENT SEED`, which also resets the counters, and `status`.
#include <array>
#include <iostream>
#include <poll.h>
#include <sys/prctl.h>

#include "../options.hpp"
#include "direction.hpp"
#include "namespaces.hpp"

namespace muster::bench::links {
namespace {

class DelayLine {
public:
    DelayLine(Shape shape, int first_device, int second_device)
        : directions_{Direction{shape, counts_}, Direction{shape, counts_}},
          inputs_{{{first_device, POLLIN, 0}, {second_device, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}}} {}

    void run() {
        for (;;) {
            wait();
            for (std::size_t from = 0; from < directions_.size(); ++from) {
                if (inputs_[from].revents != 0) receive(inputs_[from].fd, directions_[from]);
                deliver(directions_[from], inputs_[1 - from].fd);
            }
            if (inputs_.back().revents == 0) continue;
            std::string line;
            if (!std::getline(std::cin, line)) return;
            obey(Command{line});
        }
    }

private:
    /// Packets in a row, so that a burst in one direction does not hold up the other.
    static constexpr int batch_max = 8;
    static constexpr std::size_t packet_bytes_max = 65 << 10;

    void wait() {
        using namespace std::chrono_literals;
        const auto due = std::min(directions_[0].next_due(), directions_[1].next_due());
        const timespec timeout{0,
                               std::clamp<std::chrono::nanoseconds>(due - Clock::now(), 0ms, 999ms).count()};
        require(ppoll(inputs_.data(), inputs_.size(), &timeout, nullptr), "ppoll");
    }

    void receive(int device, Direction& direction) {
        for (int i = 0; i < batch_max; ++i) {
            const ssize_t size = read(device, buffer_.data(), buffer_.size());
            if (size < 0 && errno == EAGAIN) return;
            direction.accept(std::span{buffer_}.first(require(size, "read")), Clock::now());
        }
    }

    static void deliver(Direction& direction, int device) {
        for (int i = 0; i < batch_max && direction.next_due() <= Clock::now(); ++i) {
            const std::vector<char> packet = direction.take(Clock::now());
            const ssize_t size = write(device, packet.data(), packet.size());
            const bool is_not_up_yet = size < 0 && errno == EIO;
            if (!is_not_up_yet) require(size, "write");
        }
    }

    void obey(Command command) {
        const std::string name = command.next();
        if (name == "begin") {
            const double loss = command.next<double>() / 100;
            auto seed = 2 * command.next<unsigned>();
            if (loss < 0 || loss > 1) command.refuse();
            for (Direction& direction : directions_) direction.set_loss(loss, seed++);
            counts_ = {};
        } else if (name != "status") {
            command.refuse();
        }
        const auto packets = static_cast<double>(std::max<std::size_t>(counts_.delivered, 1));
        report(fmt::format(R"("delivered":{},"lost":{},"overflowed":{},"late_ms":{:.3f})", counts_.delivered,
                           counts_.lost, counts_.overflowed, in_ms(counts_.lateness) / packets));
    }

    PacketCounts counts_;
    std::array<Direction, 2> directions_;
    std::array<pollfd, 3> inputs_;
    std::array<char, packet_bytes_max> buffer_{};
};

} // namespace
} // namespace muster::bench::links

int main(int argc, char** argv) {
    using namespace muster::bench::links;
    using std::chrono::microseconds;
    const muster::bench::Options options{"delay_line", argc, argv};
    const auto positive = [&options](const std::string& key) {
        const long value = options.number(key, 0);
        if (value <= 0) fail(key + ": give a positive number");
        return value;
    };
    const Shape shape{.mbit_per_s = positive("mbit"),
                      .delay = microseconds{positive("round_trip_us")} / 2,
                      .queue_time_max = microseconds{positive("queue_us")}};

    const bool has_user_namespace = enter_user_namespace_if_needed();
    const Network first = make_network();
    const Network second = make_network();
    prctl(PR_SET_TIMERSLACK, 1UL); // the default of 50 us is half of the shortest delay
    report(fmt::format(R"("networks":["{}","{}"],"device":"{}","has_user_namespace":{})", first.path,
                       second.path, device_name, has_user_namespace));
    DelayLine{shape, first.device, second.device}.run();
}
