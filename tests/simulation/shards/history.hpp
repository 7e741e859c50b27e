// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The checker of shards and entities. It knows only what applications observe.
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <muster/sharding/shard_types.hpp>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace muster::sim {

/// The history of one entity type in one cluster. Calls come in the order of virtual time.
/// checker.hpp describes the invariants that it reports.
class ShardHistory {
public:
    struct Process {
        std::size_t node = 0;
        std::uint64_t life = 0;
        auto operator<=>(const Process&) const = default;
    };
    /// A sender numbers its messages to each key from 0.
    struct Message {
        Process sender;
        std::size_t key = 0;
        std::uint64_t number = 0;
    };
    using Report = std::function<void(std::string invariant, std::string detail)>;

    explicit ShardHistory(Report report) : report_(std::move(report)) {}

    void began(Process owner, std::size_t shard, FencingToken token);
    void ended(Process owner, std::size_t shard);
    /// `owner` finds runs() true.
    void runs(Process owner, std::size_t shard);
    /// The process crashed, was downed, or reported that its leave was incomplete.
    void failed(Process process);
    void leaves(Process process) { leaving_.insert(process); }

    void created(Process owner, std::size_t shard, std::size_t key, StateOrigin origin);
    /// The sender was answered Queued.
    void accepted(const Message& message);
    /// `handled` is the entity's own count of earlier messages, which is part of its state.
    void delivered(Process owner, std::size_t shard, const Message& message, std::uint64_t handled);
    /// For runs without failures, when no message is under way.
    void expect_all_delivered();

private:
    struct EntityState {
        std::uint64_t handled = 0;
        std::uint64_t begins_before = 0; ///< of its last message
        bool may_be_lost = false;        ///< a failure since its last message may have destroyed it
        bool may_be_forgotten = false;   ///< and no host remained that could know of the loss
    };
    struct Shard {
        Process owner;
        FencingToken token;
        bool has_run = false; ///< a begin that fails is followed by no end
        bool has_ended = false;
        std::uint64_t failures_before = 0; ///< of the end, or of a begin that has not completed
        std::map<std::size_t, EntityState> entities;
    };
    struct Stream {
        std::set<std::uint64_t> under_way;
        std::optional<std::uint64_t> last;
    };

    void check_succession(Shard& before, Process owner, std::size_t shard, FencingToken token);
    Shard* owned(Process owner, std::size_t shard, const char* act);

    Report report_;
    std::map<std::size_t, Shard> shards_;
    std::map<std::pair<Process, std::size_t>, Stream> streams_; ///< by sender and key
    std::map<Process, std::uint64_t> first_begins_; ///< the value of begins_ before each host's first begin
    std::uint64_t begins_ = 0;
    std::set<Process> leaving_;
    std::set<Process> failed_;
    std::uint64_t failures_ = 0; ///< calls of failed()
};

} // namespace muster::sim
