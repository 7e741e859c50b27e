// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tells QuorumObservers when this node's side would not survive a split, and when it would again.
///
/// They are told at the event that changed the answer. A loss in a state that nobody else has seen is told
/// only when it has lasted, because a node that comes back still accuses everybody for some round trips.
#include "stable_view.hpp"
#include <chrono>
#include <memory>
#include <muster/cluster/sbr/provider.hpp>
#include <optional>
#include <vector>

namespace muster {

class QuorumWatch {
public:
    static constexpr std::chrono::milliseconds quorum_loss_min{50};

    /// An observer must not call back into the decider.
    void add(std::shared_ptr<QuorumObserver> observer, const StableView& view);
    void remove(const std::shared_ptr<QuorumObserver>& observer);
    /// After each change of the view.
    void update(const StableView& view, Instant now, Effects& out);
    /// Takes CoreTimer::QuorumLoss, and ignores others.
    void on_timer(TimerKey key, const StableView& view, Instant now, Effects& out);

private:
    void tell(bool has_quorum);

    bool told_quorum_ = true;        ///< what the observers know
    std::optional<Instant> lost_at_; ///< a loss that they do not know yet
    std::vector<std::shared_ptr<QuorumObserver>> observers_;
};

} // namespace muster
