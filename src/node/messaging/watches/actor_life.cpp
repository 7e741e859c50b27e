// SPDX-License-Identifier: Apache-2.0
#include <muster/node/actor_life.hpp>

#include "base/fork.hpp"
#include "watch_service.hpp"
#include <fmt/format.h>

namespace muster {

ActorLife::ActorLife() noexcept : fork_generation_(ForkStamp{}.generation) {}

ActorLife::~ActorLife() {
    if (!ForkStamp{fork_generation_}.is_orphaned()) static_cast<void>(end());
}

result<void> ActorLife::end(std::string_view reason) {
    const bool fits = reason.size() <= reason_bytes_max;
    const std::string_view told = fits ? reason : std::string_view{};
    std::vector<Watched> watched;
    {
        const std::scoped_lock lock{mutex_};
        if (!reason_) reason_.emplace(told);
        watched.swap(watched_);
    }
    for (const auto& [weak, id] : watched)
        if (const auto service = weak.lock()) service->on_life_ended(id, std::string{told});
    if (fits) return {};
    return Error{Errc::too_large, fmt::format("exit reason of {} bytes", reason.size()),
                 fmt::format("use at most {} bytes", reason_bytes_max)};
}

} // namespace muster
