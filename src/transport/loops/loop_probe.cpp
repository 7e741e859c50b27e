// SPDX-License-Identifier: Apache-2.0
#include "loop_probe.hpp"

#include <muster/ensure.hpp>

namespace muster::transport {

LoopProbe::LoopProbe(Context& node, std::size_t loops, Listener listener)
    : node_(node), listener_(std::move(listener)), is_awaited_(loops),
      timer_(node.runtime, [this] { on_timer(); }) {}

void LoopProbe::start(Duration interval) {
    interval_ = interval;
    if (!is_stopped_) timer_.set(node_.now() + interval_);
}

void LoopProbe::stop() {
    is_stopped_ = true;
    timer_.set(std::nullopt);
}

void LoopProbe::on_timer() {
    if (awaited_ != 0) return listener_.stalled();

    sent_ = node_.now();
    timer_.set(sent_ + interval_);
    is_awaited_.assign(is_awaited_.size(), true);
    awaited_ = is_awaited_.size();
    for (std::size_t loop = 0; loop < is_awaited_.size(); ++loop) listener_.send(loop);
}

void LoopProbe::on_reply(std::size_t loop) {
    MUSTER_ENSURE(node_.runtime.in_runtime_thread() && is_awaited_.at(loop),
                  "a loop replies once to a probe");
    is_awaited_[loop] = false;
    if (--awaited_ != 0 || is_stopped_) return;
    timer_.set(node_.now() + interval_);
    listener_.replied(sent_);
}

} // namespace muster::transport
