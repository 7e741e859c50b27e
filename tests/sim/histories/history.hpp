// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A history is a cluster and a few events that happen to it. Its text form fits on a command line:
///
///     MEMBERS=1-3 0:leave:3:3 1.5:cut:2:13 6:start:0 13:leave:1:3
///
/// An event is AT:KIND:MACHINES:SECONDS, and lasts for ever without SECONDS. Machines are written as 0,2 or
/// 0-49. Among the first nine machines, a lower number has a lower address. An operator's Downs are
/// AT:down:MACHINES:BY, where the machine BY takes the commands.
#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster::histories {

using Millis = std::chrono::milliseconds;
using Machines = std::vector<std::size_t>;

enum class Kind : std::uint8_t {
    Leave,    ///< a graceful stop; the time until the restart counts from the exit
    Crash,    ///< the process is killed, and its connections are reset
    Off,      ///< the machine loses power, and no peer is told
    Start,    ///< a node is added, or a stopped one returns
    Pause,    ///< the process is frozen, and its clock runs on
    Cut,      ///< packets between the named machines and all others are dropped
    Reject,   ///< a firewall answers those packets with a reset
    Down,     ///< an operator downs the members at these machines
    Wipe,     ///< the disk loses its contents
    Full,     ///< the disk refuses writes, but can erase
    ReadOnly, ///< the disk refuses to write and to erase
    Hang,     ///< the disk completes nothing
    Slow,     ///< each operation of the disk takes a second
};

struct Event {
    Millis at{};
    Kind kind{};
    Machines machines{};
    std::optional<Millis> length{};
    std::optional<std::size_t> by{}; ///< the machine that takes the commands of a Down

    Millis end() const { return at + length.value_or(Millis{}); }
    auto operator<=>(const Event&) const = default;
};

/// How a node finds the others. A discovery source lists every machine from its first start on.
enum class Contacts : std::uint8_t { Seeds, Discovery, DiscoveryExpectingAll };

/// The cluster before the first event. The comments give the names in the text form.
struct ClusterSetup {
    Machines members{0, 1, 2};              ///< MEMBERS
    std::size_t machines = 5;               ///< raised by parse_history() to cover every named machine
    bool has_shards = true;                 ///< LEASE; without shards a node has no ownership lease
    std::optional<Millis> failover_after{}; ///< FAILOVER_MS; absent: the default
    std::uint64_t seed = 1;                 ///< SEED
    std::optional<std::size_t> shards{};    ///< SHARDS; absent: two for each member, and 1 is a singleton
    Machines seeds{};                       ///< SEEDS; empty: the members
    Contacts contacts = Contacts::Seeds;    ///< DISCOVERY=1, or 2 with bootstrap-expect=all
    /// EXPECT: bootstrap-expect after time 0. Until then, and by default, it is the number of members.
    std::optional<std::size_t> expected{};
    Machines east{};    ///< EAST: a second data center, which hosts no shards
    Machines folders{}; ///< FOLDERS: the machines that have a state directory
    Millis delay{};     ///< DELAY_MS: a packet takes between half of it and all of it

    auto operator<=>(const ClusterSetup&) const = default;
};

struct History {
    ClusterSetup setup{};
    std::vector<Event> events{}; ///< ordered by time

    auto operator<=>(const History&) const = default;
};

bool has_machine(const Machines& machines, std::size_t machine);
/// `count` machines, from `first` on.
Machines machines_from(std::size_t first, std::size_t count);
bool has_kind(const History& history, Kind kind);

/// These throw std::invalid_argument with the text that is wrong.
History parse_history(std::string_view text);
Kind parse_kind(std::string_view text);
std::uint64_t parse_count(std::string_view text);

std::string to_text(const History& history);
std::string to_text(const Event& event);
/// In seconds, without a unit.
std::string to_text(Millis time);

} // namespace muster::histories
