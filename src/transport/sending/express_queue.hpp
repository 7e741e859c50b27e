// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The tells of sparse flows, which pass the backlog of an outbox (flow-control.md, Fair queues).
///
/// The backlog stays in the outbox, where a *position* counts the bytes that were ever accepted. An express
/// tell is *due* once the writer has taken the outbox up to the last tell of its own flow. So it overtakes
/// only other flows, and no tell in the outbox overtakes it.
///
/// Token buckets decide which flows are sparse. They refill as the writer takes the backlog, so they need no
/// clock, scale with the link, and cannot starve the backlog. Each flow has one. So has each *class* of
/// similar tells, because a stream may have so many recipients that each of them looks sparse. As in a
/// multilevel feedback queue, the flows of such a stream sink to the last *level*, whose classes get little.
#include "encoded_tell.hpp"
#include "transport/flow.hpp"
#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <type_traits>
#include <vector>

namespace muster::transport {

/// Not thread-safe.
class ExpressQueue {
public:
    using Position = std::uint64_t;
    /// The part of the outbox that the writer has yet to take.
    struct Backlog {
        Position begin = 0;
        Position end = 0;
    };
    struct Batch {
        std::size_t bytes = 0;
        std::size_t tells = 0;
    };

    /// It holds at most `bytes_max`, the limit of the outbox. Beyond that, it admits nothing.
    explicit ExpressQueue(std::size_t bytes_max) noexcept;

    /// Whether `tell` may be pushed.
    bool admits(const Tell& tell, Flow flow, Backlog backlog);
    /// Whether the flow's own bucket is full.
    bool is_refilled(Flow flow, Position taken) const noexcept;
    /// Queues an admitted tell. The outbox needs a boundary between two frames from end_of() on, and at
    /// `backlog.end` at the latest. Without memory nothing is queued.
    void push(const Tell& tell, Flow flow, Backlog backlog);
    /// The outbox has accepted `bytes` behind `backlog`, for so many `flows`, of which this is one. Bytes
    /// that it never reports count as a part of every flow, so an omission costs only time.
    void note_in_outbox(Flow flow, std::size_t bytes, std::size_t flows, Backlog backlog);
    /// Lets all bytes of `backlog` count as a part of every flow.
    void forget_backlog(Backlog backlog) noexcept { known_from_ = known_until_ = backlog.end; }
    /// Where the last tell of `flow` ends in the outbox, at the latest. It never decreases.
    Position end_of(Flow flow, Backlog backlog) const noexcept;

    bool has_due(Position taken) const noexcept { return !heap_.empty() && heap_.front().due_at <= taken; }
    /// Appends due tells to `out`, which has room for slices_max() more, until `batch` exceeds `bytes_max`.
    /// Those that have been due for longest go first, so a flow without a backlog passes the burst of a
    /// stream.
    void take_due(Position taken, std::size_t bytes_max, std::vector<Slice>& out, Batch& batch) noexcept;
    std::size_t slices_max() const noexcept { return 3 * heap_.size(); }

    /// As those of the Outbox.
    void mark() noexcept { marked_ = pushed_; }
    Batch drop_marked() noexcept;
    /// Appends all frames, in no particular order.
    void copy_frames(std::vector<Slice>& out) const;

    bool empty() const noexcept { return heap_.empty(); }
    std::size_t bytes() const noexcept { return bytes_; }
    /// Whether it is empty, and several full outboxes have passed since its last use.
    bool is_unused(Position taken) const noexcept { return empty() && taken > known_until_ + 4 * bytes_max_; }
    /// Invariants (ENSURE).
    void check(Backlog backlog) const;

private:
    static constexpr std::uint8_t last_level = 3;

    struct Entry {
        Position due_at = 0;
        std::uint64_t number = 0; ///< in the order of push()
        Position arrived_at = 0;
        EncodedTell frame;
    };
    struct FlowState {
        Position outbox_end = 0;  ///< of its last tell in the outbox
        Position refilled_at = 0; ///< its bucket is full once the writer gets here
        std::uint8_t level = 0;   ///< rises with each tell that joins the backlog
        std::uint8_t passes = 0;  ///< express tells since the last one that did
    };
    struct FlowHash {
        using is_avalanching = std::true_type;
        std::size_t operator()(Flow flow) const noexcept { return static_cast<std::size_t>(flow); }
    };

    static bool leaves_after(const Entry& a, const Entry& b) noexcept;
    FlowState& state_of(Flow flow, Backlog backlog);
    void forget_flows(Backlog backlog) noexcept;
    void charge(FlowState& state, std::size_t bytes, Backlog backlog) const noexcept;
    Position& class_refilled_at(const Tell& tell, const FlowState& state) noexcept;

    const std::size_t bytes_max_;
    const std::size_t burst_bytes_; ///< of a class; a flow gets a share of them
    std::vector<Entry> heap_;
    std::size_t bytes_ = 0;
    std::uint64_t pushed_ = 0;
    std::uint64_t marked_ = 0;

    /// At its limit it forgets the flows that have left the backlog, and all if that is not enough.
    boost::unordered_flat_map<Flow, FlowState, FlowHash> flows_;
    std::pair<const Flow, FlowState>* last_flow_ = nullptr;
    // flows_ knows the flow of each byte between these two positions.
    Position known_from_ = 0;
    Position known_until_ = 0;
    std::array<std::array<Position, 6>, last_level + 1> classes_{};
};

} // namespace muster::transport
