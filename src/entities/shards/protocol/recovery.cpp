// SPDX-License-Identifier: Apache-2.0
#include "recovery.hpp"

#include <algorithm>
#include <utility>

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds survey_interval_min{5};

} // namespace

Recovery::Recovery(const GroupSettings& settings, Roster& roster, const Standings& standings,
                   Takeover& takeover, Port& port)
    : settings_(settings), roster_(roster), standings_(standings), takeover_(takeover), port_(port) {}

void Recovery::restart() noexcept {
    is_needed_ = true;
    survey_.reset();
    due_ = Instant::max();
}

void Recovery::on_takeover() noexcept {
    covered_ = std::exchange(claimed_, std::nullopt);
    restart();
}

void Recovery::forget_missing() noexcept {
    claimed_.reset();
    covered_.reset();
}

void Recovery::on(NodeId from, const SurveyReply& reply) {
    if (!survey_ || reply.epoch != survey_->epoch || awaited_.erase(from) == 0) return;
    is_unlent_ = is_unlent_ && reply.is_unlent;
    if (reply.has_existed) roster_.note_existence();
    for (const Sighting& sighting : reply.sightings) {
        if (sighting.tenure > highest_[sighting.shard].tenure) highest_[sighting.shard] = sighting;
        takeover_.note_epoch(sighting.tenure.epoch);
    }
}

void Recovery::on(const SurveyRefusal& refusal) {
    takeover_.note_epoch(refusal.promised);
    if (!survey_ || refusal.promised < survey_->epoch) return;
    forget_missing();
    restart();
}

std::optional<Recovery::Missing> Recovery::tend(bool is_demanded, Instant now) {
    due_ = Instant::max();
    if (!is_needed_ || !roster_.has_met_all()) return std::nullopt;
    if (survey_ && (version_ != roster_.voters_version() || roster_.promised() > survey_->epoch))
        survey_.reset();
    if (survey_) return awaited_.empty() ? conclude(is_demanded) : std::nullopt;
    // Only a ready host replies. Meanwhile each further joiner would start the survey again.
    if (!standings_.are_hosts_ready()) return std::nullopt;
    if (now < not_before_) {
        due_ = not_before_;
    } else {
        not_before_ = now + survey_interval_min;
        start();
    }
    return std::nullopt;
}

void Recovery::start() {
    port_.count(Tally::Survey);
    survey_ = Survey{.epoch = takeover_.next_epoch(roster_.promised()), .hosts = roster_.hosts()};
    version_ = roster_.voters_version();
    highest_.assign(settings_.count, {});
    awaited_.clear();
    is_unlent_ = true;
    for (const Participant& host : survey_->hosts) awaited_.insert(host.node);
    // Proxies do not reply, but learn the epoch.
    std::vector<NodeId> recipients;
    for (const auto& [id, entry] : roster_.entries())
        if (entry.takes_part()) recipients.push_back(id);
    const Message message = *survey_;
    roster_.send_to_each(recipients, message);
    roster_.send(roster_.self(), message);
}

/// A shard between its Commit and the arrival of that is with neither host, but its source names the heir.
std::optional<Recovery::Missing> Recovery::conclude(bool is_demanded) {
    Missing missing{.tenure = {survey_->epoch, 0}, .is_unlent = is_unlent_};
    for (Shard shard = 0; shard < settings_.count; ++shard) {
        if (std::ranges::binary_search(survey_->hosts, highest_[shard].host)) continue;
        if (highest_[shard].tenure >= missing.tenure) { // a host's token_floor was unknown here
            survey_.reset();
            due_ = not_before_;
            return std::nullopt;
        }
        missing.shards.push_back(shard);
    }
    if (!missing.shards.empty()) {
        const Standing* const own = standings_.of(roster_.self());
        const bool has_home = is_demanded || !own->is_leaving || standings_.remaining() == Remaining::Hosts;
        if (!has_home || !standings_.is_complete()) return std::nullopt;
        if (!takeover_.is_cleared()) return take_covered(std::move(missing));
    }
    forget_missing();
    is_needed_ = false;
    survey_.reset();
    std::vector<Sighting>{}.swap(highest_);
    return missing;
}

/// A host that has died since a takeover began cannot have had a shard that was missing before. If such a
/// shard waited for that host's lease too, it would stay away for as long as hosts keep dying.
std::optional<Recovery::Missing> Recovery::take_covered(Missing missing) {
    if (takeover_.is_under_way()) return std::nullopt;
    const std::optional<Missing> covered = std::exchange(covered_, std::nullopt);
    if (!covered) {
        claimed_ = std::move(missing);
        takeover_.start();
        return std::nullopt;
    }
    std::erase_if(missing.shards,
                  [&](Shard shard) { return !std::ranges::binary_search(covered->shards, shard); });
    missing.is_unlent = missing.is_unlent && covered->is_unlent;

    // The replies so far do not show these shards, so the others need a new survey.
    survey_.reset();
    due_ = not_before_;
    return missing;
}

} // namespace muster::sharding
