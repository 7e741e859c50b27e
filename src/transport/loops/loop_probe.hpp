// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds out whether all I/O loops of a node keep up (io-loops.md, Late and stalled loops).
#include "transport/common/context.hpp"
#include <functional>
#include <vector>

namespace muster::transport {

/// One probe is under way at a time. It goes to every loop, and the next follows one interval after the last
/// reply. A loop that has not replied within an interval is *stalled*. The node's loop.
class LoopProbe {
public:
    struct Listener {
        /// Has to send the probe to that loop, and to call on_reply() later.
        std::function<void(std::size_t loop)> send;
        std::function<void()> stalled;
        /// All loops have replied.
        std::function<void(Instant sent)> replied;
    };

    LoopProbe(Context& node, std::size_t loops, Listener listener);

    void start(Duration interval);
    void on_reply(std::size_t loop);
    bool is_awaited(std::size_t loop) const { return is_awaited_.at(loop); }
    /// The listener hears nothing more.
    void stop();

private:
    void on_timer();

    Context& node_;
    const Listener listener_;
    std::vector<bool> is_awaited_; ///< by loop
    std::size_t awaited_ = 0;      ///< how many of them are true
    DeadlineTimer timer_;
    Duration interval_{};
    Instant sent_{};
    bool is_stopped_ = false;
};

} // namespace muster::transport
