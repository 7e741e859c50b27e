// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ActorLife: how a sink reports the end of one of its actors to those who watch it.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/error.hpp>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

class WatchService;

/// One actor, as ClusterDaemonHandle::watch sees it. A sink creates it, at the latest when
/// RemoteMessageSink::life_of asks for it, and keeps it: muster holds no reference. Any thread. It may
/// outlive the node.
class ActorLife {
public:
    static constexpr std::size_t reason_bytes_max = 1024;

    ActorLife() noexcept;
    /// Ends it without a reason.
    ~ActorLife();
    ActorLife(const ActorLife&) = delete;
    ActorLife& operator=(const ActorLife&) = delete;

    /// All watchers get ActorFate::Ended and `reason`, which is any bytes. So do watches that arrive later,
    /// for as long as the sink returns this object. The notice follows the ordinary tells that are queued by
    /// now. Only the first call counts.
    ///
    /// Error: too_large for more than reason_bytes_max bytes. It has then ended without a reason.
    result<void> end(std::string_view reason = {});

private:
    friend class WatchService;
    /// A node on which the actor is watched, and the number by which that node knows it.
    struct Watched {
        std::weak_ptr<WatchService> service;
        std::uint64_t id = 0;
    };

    std::uint32_t fork_generation_;
    std::mutex mutex_;
    std::optional<std::string> reason_; ///< set once it has ended
    std::vector<Watched> watched_;
};

} // namespace muster
