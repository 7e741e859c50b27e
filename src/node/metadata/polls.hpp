// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Counts the members that have an owner's version, by the echo algorithm (protocol.md §25.5). A poll travels
/// along the tree. A node replies when it has the version and its other neighbours have replied.
#include "table.hpp"
#include "tree.hpp"
#include <map>
#include <optional>

namespace muster::metadata {

/// Takes part in at most one poll for each member: its latest round.
class Polls {
public:
    struct Send {
        UniqueAddress to;
        Record record;
    };

    /// Both must outlive this.
    Polls(const Table& table, const TreePlace& place) noexcept : table_(table), place_(place) {}

    /// Begins a new round for this node's own version.
    void begin(Stamp own);
    void on_poll(const UniqueAddress& from, const record::Poll& poll);
    void on_reply(const UniqueAddress& from, const record::PollReply& reply);

    /// Call it after every input.
    std::vector<Send> take_sends();
    /// Once, when the own latest round has ended: the members of the tree that have the version.
    std::optional<std::size_t> take_result() noexcept;

private:
    struct Round {
        record::Poll poll;
        std::optional<UniqueAddress> asker; ///< none in this node's own poll
        std::vector<UniqueAddress> awaited;
        std::uint64_t members = 0;
    };

    void join(const record::Poll& poll, const std::optional<UniqueAddress>& asker);
    /// True if the round is over here.
    bool try_reply(Round& round);

    const Table& table_;
    const TreePlace& place_;
    std::map<OwnerId, Round> open_;
    std::uint64_t own_round_ = 0;
    std::map<OwnerId, std::uint64_t> latest_rounds_; ///< so that no node is counted twice
    std::vector<Send> sends_;
    std::optional<std::size_t> result_;
};

} // namespace muster::metadata
