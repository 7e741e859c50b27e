// SPDX-License-Identifier: Apache-2.0
// What eager gossip needs of the others (protocol.md §6.6).
#include "core_impl.hpp"

namespace muster {

void ClusterCore::Impl::remember_settled() {
    if (!settling.is_settled() || versions.settled() == state->gossip) return;
    const bool is_news = !versions.settled() || versions.settled()->version_id() != gossip().version_id();
    versions.settle(state->gossip);
    if (is_news) books.forget_held();
}

GossipExchange::Reach ClusterCore::Impl::reach_of_rounds(const Now& now) const {
    using enum GossipExchange::Reach;
    if (eager.leaves_rounds_to_leader(now.monotonic)) return OtherDcs;
    if (eager.is_leader()) return All;
    if (!eager.awaits_leader()) return Paced;
    // A node that has lost most of its monitors is likely in a minority, which has to learn that in time.
    const std::size_t lost = gossip().reachability().all_unreachable_from(self).size();
    if (3 * lost >= 2 * settings.failure_detector.monitored_by_nr_of_members) return All;
    return eager.leader_counts_as_busy_until(now.monotonic) ? Paced : AwaitingLeader;
}

void ClusterCore::Impl::finish_eager(const Now& now, Effects& out) {
    if (!is_member(self)) return;
    if (eager.is_work_left()) look_and_forward(now, out);
    remember_settled();
}

void ClusterCore::Impl::look_and_forward(const Now& now, Effects& out) {
    if (eager.begin_look()) {
        // Each action takes a member one status further, so this ends; no ticks are counted here.
        while (eager.is_leader() && leadership.may_act(excused()) && actions_on_convergence(now, out)) {
        }
        for (const UniqueAddress& node : admission.take_welcomes())
            if (is_member(node)) sender.send_welcome(node, out);
        eager.look(eager.is_leader() ? excused() : std::vector<UniqueAddress>{}, now.monotonic, out);
    }
    eager.send_acks(out);
    eager.forward_when_allowed(now, out);
}

void ClusterCore::Impl::on(const SeenAck& m, const Now& now, Effects& out) {
    if (m.version_id == farewell_answer) {
        if (!is_initialized() || !may_tell(core, m.from, m.to) || !leaving.is_saying_farewell()) return;
        leaving.end_farewell("answered", out);
        return stop(std::nullopt, out);
    }
    if (eager.on_ack(m, now.monotonic, out)) apply_acks(now, out);
}

void ClusterCore::Impl::apply_acks(const Now& now, Effects& out) {
    auto acknowledged = eager.acknowledged();
    if (!acknowledged) return;
    core.held().install(*std::move(acknowledged));
    publish(now, out);
}

void ClusterCore::Impl::on_eager_timer(CoreTimer timer, const Now& now, Effects& out) {
    if (!is_initialized()) return;
    if (timer == CoreTimer::ApplyAcks) eager.on_apply_acks_timer();
    if (timer == CoreTimer::Announce) eager.look_again();
    apply_acks(now, out); // who is to be repaired, too, depends on it
    if (timer == CoreTimer::UnknownAcks) answer_unknown_acks(now, out);
    if (timer == CoreTimer::EagerRepair) eager.repair(now.monotonic, out);
}

void ClusterCore::Impl::answer_unknown_acks(const Now& now, Effects& out) {
    for (const auto& [node, version] : eager.take_unknown_acks()) {
        if (!is_member(node)) {
            admission.answer_not_member(node, now, out);
        } else if (version != gossip().version_id() && !eager.tells(node)) {
            sender.send_status(node, out);
        }
    }
}

void ClusterCore::Impl::on(const Converged& m, const Now& now, Effects& out) {
    if (is_initialized() && m.version_id != gossip().version_id() && eager.leader() == m.from)
        eager.on_leader_settled_elsewhere();
    auto united = settling.on_converged(m, out);
    if (!united) return;
    if (united->seen_digest() != gossip().seen_digest()) {
        core.held().install(*std::move(united));
        publish(now, out);
    }
    settling.answer_converged(m, out);
}

} // namespace muster
