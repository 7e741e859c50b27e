// SPDX-License-Identifier: Apache-2.0
#include "store_alarms.hpp"

#include "entities/shards/activity/type_meter.hpp"
#include <fmt/format.h>

namespace muster::sharding {
namespace {

/// Longer than the interval of the checks, so that a type with a host stays silent between two of them.
constexpr std::chrono::minutes polled_type_silent_for{2};
/// Shorter than that interval, so that each check warns once, however many types make it.
constexpr std::chrono::seconds stranded_type_silent_for{50};

} // namespace

std::shared_ptr<StoreAlarms> StoreAlarms::of(const NodeInternals& node) {
    return node.shared<StoreAlarms>("store alarms", [&node] { return std::make_shared<StoreAlarms>(node); });
}

void StoreAlarms::note_rewound(const std::string& type, std::uint64_t generation) {
    {
        const std::scoped_lock lock{mutex_};
        if (generation <= rewound_generation_) return;
        rewound_generation_ = generation;
    }
    node_.count("sharding.store.rewound");
    node_.log(LogLevel::Error, "sharding.store.rewound",
              {{"name", type},
               {"error", "the database has lost commits that it had acknowledged, as after a restore or the "
                         "promotion of an asynchronous standby; those turns stay lost, and the entities are "
                         "loaded again"}});
}

void StoreAlarms::note_polled(const std::string& type, Instant now) {
    const std::scoped_lock lock{mutex_};
    silent_until_[type] = now + polled_type_silent_for;
}

void StoreAlarms::note_overdue(const std::string& type, const OverdueEntityType& overdue, Now now) {
    {
        const std::scoped_lock lock{mutex_};
        std::erase_if(silent_until_, [&now](const auto& silent) { return silent.second <= now.monotonic; });
        if (!silent_until_.emplace(overdue.type, now.monotonic + stranded_type_silent_for).second) return;
    }
    const std::int64_t late_s = (now.wall.ms - std::max<std::int64_t>(overdue.wake_at.ms, 0)) / 1000;
    TypeMeter::of(node_, type)->note_stranded_rows(overdue.type, std::chrono::seconds{late_s});
    node_.count("sharding.stored.stranded");
    node_.log(LogLevel::Warning, "sharding.stored.stranded",
              {{"name", overdue.type},
               {"error", fmt::format("its reminders or sends have been due for {} s, and no host has fetched "
                                     "them; start a host of this type",
                                     late_s)}});
}

} // namespace muster::sharding
