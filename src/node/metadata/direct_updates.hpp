// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Sends this node's metadata to the members that do not gossip it (protocol.md §25.6). Each gets the latest
/// version until it acknowledges that.
#include "base/back_off.hpp"
#include "frame.hpp"
#include <chrono>
#include <map>
#include <muster/time.hpp>
#include <vector>

namespace muster::metadata {

class DirectUpdates {
public:
    struct Listed {
        UniqueAddress node;
        bool takes_updates = true; ///< false while sending is useless, as to an unreachable member
    };

    /// Two updates to one member are this far apart, or pause_per_member for each member if that is more.
    static constexpr std::chrono::milliseconds pause_min{100};
    static constexpr std::chrono::milliseconds pause_per_member{10};

    /// `members` is the size of the cluster.
    void set_receivers(const std::vector<Listed>& receivers, std::size_t members);
    void set_version(Version own) noexcept { version_ = own; }
    /// Lets the current version go without its pause.
    void hurry() noexcept;
    /// False if that version was never sent to `from`.
    bool on_acknowledged(const UniqueAddress& from, Version version);

    /// Who is sent the current version now.
    std::vector<UniqueAddress> take_due(Instant now);
    /// Instant::max(): never.
    Instant next_due() const noexcept;
    bool have_all_acknowledged(Version version) const noexcept;

private:
    static constexpr BackOff retry_back_off{std::chrono::milliseconds{250}, std::chrono::seconds{10}};

    struct Receiver {
        bool takes_updates = true;
        Version acknowledged = 0;
        Version sent = 0;
        Instant pause_ends = Instant::min();
        Instant retry_at = Instant::min(); ///< counts while `sent` is not acknowledged
        unsigned attempts = 0;
    };

    Instant due(const Receiver& receiver) const noexcept;

    Version version_ = 0;
    std::chrono::milliseconds pause_ = pause_min;
    std::map<UniqueAddress, Receiver> receivers_;
};

} // namespace muster::metadata
