// SPDX-License-Identifier: Apache-2.0
#include "lease_keeper.hpp"

#include <algorithm>
#include <utility>

namespace muster {

using std::chrono::milliseconds;

namespace {

LogFields fields_of(const LeaseRecordIdentity& record) {
    LogFields fields;
    if (!record.name.empty()) fields.push_back({"record_name", record.name});
    if (!record.id.empty()) fields.push_back({"record_id", record.id});
    return fields;
}

} // namespace

LeaseKeeper::LeaseKeeper(net::Runtime& runtime, std::shared_ptr<RuntimeGate> gate,
                         std::shared_ptr<Lease> lease, std::optional<milliseconds> operation_timeout,
                         Listener listener)
    : runtime_(runtime), gate_(std::move(gate)), lease_(std::move(lease)),
      is_used_(lease_ && operation_timeout), operation_timeout_(operation_timeout.value_or(milliseconds{})),
      listener_(std::move(listener)) {}

void LeaseKeeper::start() {
    if (is_used_) return ask_lease(LeaseQuestion::Probe);
    has_begun_ = true;
    listener_.on_probed({});
}

Lease::Done LeaseKeeper::on_loop(std::function<void(LeaseKeeper&, const LeaseAnswer&)> action) {
    return [gate = gate_, weak = weak_from_this(), action = std::move(action)](LeaseAnswer answer) {
        gate->pass([&](net::Runtime& runtime) {
            runtime.post([weak, action, answer = std::move(answer)] {
                if (const auto self = weak.lock(); self && !self->is_stopped_) action(*self, answer);
            });
        });
    };
}

// --- the resolver's requests

Lease::Done LeaseKeeper::lease_answer(std::uint64_t generation, Grant grant) {
    return on_loop([generation, grant](LeaseKeeper& self, const LeaseAnswer& answer) {
        if (answer.outcome != LeaseOutcome::Failed) self.lease_held_ = answer.outcome == LeaseOutcome::Held;
        if (answer.outcome == LeaseOutcome::Held && grant == Grant::New)
            self.lease_renewal_due_ = self.runtime_.monotonic_now() + self.lease_->time_to_live() / 3;
        self.note_lease_works(answer);
        self.listener_.on_answer(generation, answer);
    });
}

void LeaseKeeper::check(std::uint64_t generation) {
    if (!lease_) return deny(generation);
    lease_->check(lease_answer(generation, Grant::AsBefore));
}

void LeaseKeeper::acquire(std::uint64_t generation) {
    if (!lease_) return deny(generation);
    lease_->acquire(lease_answer(generation, Grant::New));
}

void LeaseKeeper::release(std::uint64_t generation) {
    if (lease_) lease_->release(lease_answer(generation, Grant::AsBefore));
}

/// An application's own strategy or provider may ask for a lease that the node was not given.
void LeaseKeeper::deny(std::uint64_t generation) const {
    listener_.on_answer(
        generation,
        LeaseAnswer::failed(Error{Errc::not_found, "the lease",
                                  "the decision requires a lease, but DaemonConfig::lease is not set"}));
}

// --- probes, checks and renewals

/// Asks one question at a time. An unanswered question counts as failed and is asked again.
void LeaseKeeper::tend() {
    if (!is_used_) return;
    const Instant now = runtime_.monotonic_now();
    if (lease_asked_ && now < lease_asked_->deadline) return;
    if (lease_asked_) {
        const auto limit = std::to_string(operation_timeout_.count()) + " ms";
        on_lease_told(lease_asked_->question,
                      LeaseAnswer::failed(Error{
                          Errc::timed_out, "the lease's backend", "it did not reply within " + limit, {}}));
    }
    if (lease_held_ && now >= lease_renewal_due_)
        ask_lease(LeaseQuestion::Renew);
    else if (now >= lease_look_due_)
        ask_lease(lease_works_ ? LeaseQuestion::Check : LeaseQuestion::Probe);
}

void LeaseKeeper::ask_lease(LeaseQuestion question) {
    const std::uint64_t number = ++lease_questions_;
    lease_asked_ = AskedLease{question, number, runtime_.monotonic_now() + operation_timeout_};
    Lease::Done done = on_loop([number](LeaseKeeper& self, const LeaseAnswer& answer) {
        // An answer that came too late was already counted as a failure.
        if (self.lease_asked_ && self.lease_asked_->number == number)
            self.on_lease_told(self.lease_asked_->question, answer);
    });
    switch (question) {
    case LeaseQuestion::Probe: return lease_->probe(std::move(done));
    case LeaseQuestion::Check: return lease_->check(std::move(done));
    case LeaseQuestion::Renew: return lease_->renew(std::move(done));
    }
}

void LeaseKeeper::on_lease_told(LeaseQuestion question, const LeaseAnswer& answer) {
    lease_asked_.reset();
    if (!has_begun_ && answer.outcome == LeaseOutcome::Failed && answer.permanent)
        return listener_.on_probed(answer.error.value_or(
            Error{Errc::io, "the lease", "its backend reports that it is unusable", {}}));
    note_lease_works(answer);
    if (question == LeaseQuestion::Renew) {
        on_lease_renewed(answer);
    } else {
        const bool failed = answer.outcome == LeaseOutcome::Failed;
        if (failed) runtime_.metrics().counter("node.lease.looks.failed").add();
        const milliseconds look = lease_->time_to_live() / 4;
        lease_look_due_ = runtime_.monotonic_now() + (failed ? std::min(look, operation_timeout_) : look);
    }
    if (!std::exchange(has_begun_, true)) listener_.on_probed({});
}

void LeaseKeeper::on_lease_renewed(const LeaseAnswer& answer) {
    const milliseconds time_to_live = lease_->time_to_live();
    const Instant now = runtime_.monotonic_now();
    switch (answer.outcome) {
    case LeaseOutcome::Held: lease_renewal_due_ = now + time_to_live / 3; return;
    case LeaseOutcome::Failed:
    case LeaseOutcome::Watching:
        // A few more attempts fit before the grant ends.
        lease_renewal_due_ = now + time_to_live / 12;
        runtime_.metrics().counter("node.lease.renewals.failed").add();
        runtime_.log().warning("node.lease.renewal_failed", {}, {{"reason", answer.reason()}});
        return;
    case LeaseOutcome::NotHeld:
        lease_held_ = false;
        runtime_.log().warning("node.lease.lost", {}, {{"reason", answer.reason()}});
        return;
    }
}

void LeaseKeeper::note_lease_works(const LeaseAnswer& answer) {
    const bool works = answer.outcome != LeaseOutcome::Failed;
    runtime_.metrics().gauge("node.lease.works").set(works ? 1 : 0);
    if (!works)
        runtime_.log().warning(
            "node.lease.unavailable", {},
            {{"reason", answer.reason()},
             {"advice", "the check is retried; without the lease no side survives a split"}});
    else if (!lease_works_)
        runtime_.log().info("node.lease.available", {}, fields_of(lease_->record_identity()));
    if (works && answer.error)
        runtime_.log().warning("node.lease.unsafe", {}, {{"reason", answer.error->message()}});
    lease_works_ = works;
}

} // namespace muster
