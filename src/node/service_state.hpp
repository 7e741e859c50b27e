// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ServiceState is what a node keeps for the optional services that are built on NodeInternals, such as
/// sharding: their shared objects, their exit reports, and the errors that fail a leave.
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <muster/error.hpp>
#include <muster/sync_function.hpp>
#include <muster/unique_function.hpp>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace muster {

struct ServiceState {
    std::recursive_mutex mutex; ///< of everything below; making an object may ask for another
    std::map<std::string, std::weak_ptr<void>, std::less<>> objects;
    std::optional<Error> leave_error;
    std::vector<Error> losses; ///< of Departure::report_losses()
    std::uint64_t last_number = 0;
    std::map<std::string, UniqueFunction<void()>> exit_reports;
    SyncFunction<void()> on_silent_members;

    void set_losses(std::vector<Error> errors) {
        const std::scoped_lock lock{mutex};
        losses = std::move(errors);
    }
    /// See NodeInternals::announce_exit().
    void announce_exit() {
        std::unique_lock lock{mutex};
        auto reports = std::exchange(exit_reports, {});
        lock.unlock();
        for (auto& [name, report] : reports) report();
    }
};

} // namespace muster
