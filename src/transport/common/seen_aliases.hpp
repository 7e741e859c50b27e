// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SeenAliases: the host names under which a node has dialled another one or has been dialled, although
/// that node advertises something else. Each such handshake is refused, and only the first is a warning.
#include <algorithm>
#include <cstddef>
#include <mutex>
#include <string>
#include <vector>

namespace muster::transport {

/// Thread-safe.
class SeenAliases {
public:
    /// Further names are not remembered, so they stay new.
    static constexpr std::size_t names_max = 64;

    /// False if `name` has been added before.
    bool add(const std::string& name) {
        const std::scoped_lock lock{mutex_};
        if (std::ranges::count(names_, name) != 0) return false;
        if (names_.size() < names_max) names_.push_back(name);
        return true;
    }

private:
    std::mutex mutex_;
    std::vector<std::string> names_;
};

} // namespace muster::transport
