// SPDX-License-Identifier: Apache-2.0
#include "note_service.hpp"

#include "cluster/sbr/electorate.hpp"
#include "node/common/downing.hpp"
#include <optional>
#include <utility>

namespace muster {
namespace {

/// A note shows only that a plain majority has ended, and needs a number of machines to count against.
NoteKeeper::Options note_options(const DaemonConfig& config) {
    const ClusterSettings& cluster = config.cluster;
    const bool counts_machines = cluster.bootstrap_expect_all || cluster.bootstrap_expect.value_or(0) > 1;
    if (!cluster.bootstrap || !counts_machines || !keeps_electorate(config) ||
        !is_plain_majority(*resolver_strategy(config)))
        return {.keeps_note = false};
    // By then every member that is cut off has lost its lease, and has stopped.
    return {.wait = removal_margin(config) + config.sbr->stable_after, .patience = config.sbr->stable_after};
}

} // namespace

NoteService::NoteService(net::Runtime& runtime, const DaemonConfig& config,
                         UniqueFunction<void(Effects&)> on_job_ended)
    : runtime_(runtime), on_job_ended_(std::move(on_job_ended)), file_(open_note_file(runtime, config)),
      keeper_(file_ ? std::make_shared<NoteKeeper>(note_options(config)) : nullptr) {}

void NoteService::advance(Effects& out) {
    if (!file_) return;
    const auto on_read = [this](result<std::optional<ElectorNote>> read) {
        Effects effects;
        keeper_->on_read(std::move(read), runtime_.monotonic_now(), effects);
        on_job_ended_(effects);
    };
    const auto on_stored = [this](const result<void>& stored) {
        Effects effects;
        keeper_->on_stored(stored, runtime_.monotonic_now(), effects);
        on_job_ended_(effects);
    };
    switch (keeper_->next_job(runtime_.monotonic_now(), out)) {
    case NoteKeeper::Job::None: break;
    case NoteKeeper::Job::Read: file_->read(on_read); break;
    case NoteKeeper::Job::Write: file_->write(keeper_->written(), on_stored); break;
    case NoteKeeper::Job::Erase: file_->erase(on_stored); break;
    }
}

} // namespace muster
