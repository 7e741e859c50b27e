// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The metadata of all members. Only a member, its *owner*, writes its own *entry*, and numbers the versions.
///
/// Invariants: only members have an entry, so that of a removed member cannot return. An entry's version
/// never decreases, and its metadata is exactly what the owner had at that version.
#include "frame.hpp"
#include <chrono>
#include <deque>
#include <map>
#include <muster/node/metadata.hpp>
#include <muster/time.hpp>
#include <vector>

namespace muster::metadata {

class Table {
public:
    /// An entry keeps its latest changes within these limits. A peer that lacks an older one gets a snapshot.
    static constexpr std::size_t history_changes_max = 128;
    static constexpr std::size_t history_bytes_max = std::size_t{64} * 1024;
    static constexpr Duration history_age_max = std::chrono::seconds{1};

    enum class Outcome : std::uint8_t {
        Applied,
        Stale,        ///< the entry has this version or a later one
        Gap,          ///< the entry lacks the version before
        UnknownOwner, ///< not a member yet, or no longer
        Invalid,      ///< the result would exceed a limit
    };

    /// Drops the entries of all other nodes.
    void set_members(std::span<const UniqueAddress> members);

    Outcome apply(const record::Change& change, Instant now);
    Outcome apply(const record::Snapshot& snapshot);
    /// From a member whose version() is version_direct. `version` is that of its tells.
    void apply_direct(OwnerId owner, Version version, MemberMetadata metadata);
    void forget_old_changes(Instant now);

    /// Null if it is not a member.
    const UniqueAddress* member(OwnerId owner) const noexcept;
    bool has(const UniqueAddress& node) const noexcept;
    std::size_t size() const noexcept { return entries_.size(); }
    /// 0 if it is not a member.
    Version version(OwnerId owner) const noexcept;
    /// Empty if there is none.
    MemberMetadata of(const UniqueAddress& node) const;
    /// Of every member that has metadata, in member order.
    std::vector<MetadataChanged> all() const;
    /// In ascending order, without version 0.
    std::vector<Stamp> stamps() const;
    /// Of stamps().
    std::uint64_t hash() const noexcept { return hash_; }
    /// The next step for a peer that has `known`, which is below version(): a Change if the history has it,
    /// and otherwise a Snapshot.
    Record step_after(Stamp known, Instant now) const;

    /// For the application, in order.
    std::vector<MetadataChanged> take_changes();
    void check_invariants() const;

private:
    struct Step {
        std::string pairs;
        Instant applied_at;
    };
    struct Entry {
        UniqueAddress node;
        Version version = 0;
        Version direct_version = 0;
        MemberMetadata metadata{};
        std::deque<Step> history{}; ///< the last one has led to `version`
        std::size_t history_bytes = 0;

        void forget_oldest();
    };

    void set_version(OwnerId owner, Entry& entry, Version version) noexcept;
    void replace(Entry& entry, MemberMetadata metadata);

    std::map<OwnerId, Entry> entries_;
    std::uint64_t hash_ = 0;
    std::vector<MetadataChanged> changes_;
};

} // namespace muster::metadata
