// SPDX-License-Identifier: Apache-2.0
#pragma once
/// PauseTable: the recipients that a peer has paused (flow-control.md, At the sender).
#include "pause_filter.hpp"
#include "transport/common/lifeline.hpp"
#include "wire/rule_changes.hpp"
#include <map>
#include <mutex>
#include <optional>

namespace muster::transport {

/// Thread-safe.
class PauseTable {
public:
    /// The tells that were answered Full, by paused path or prefix.
    using Refusals = std::map<std::string, std::uint64_t, std::less<>>;
    /// The most paths in Refusals. Further paths share one entry.
    static constexpr std::size_t refused_paths_max = 16;

    explicit PauseTable(Lifeline& lifeline) noexcept : lifeline_(lifeline) {}

    bool contains(std::string_view target) const;
    /// The same, and counts the refusal of a tell.
    bool refuses(std::string_view target);
    /// The paused path or prefix that covers `target`.
    std::optional<std::string> pause_of(std::string_view target) const;
    /// The refusals since the last call.
    Refusals take_refusals();
    /// Takes over those of `rules` that `changed` covers. Returns whether any rule is left.
    bool update(const wire::PauseRules& rules, const wire::ChangedPatterns& changed);

private:
    // Under mutex_:
    void count_refusal(std::string_view path);
    /// Null if `target` is not paused.
    const wire::PathPattern* find(std::string_view target) const noexcept;

    Lifeline& lifeline_;
    PauseFilter filter_;

    mutable std::mutex mutex_; ///< of everything below
    wire::PauseRules rules_;
    Refusals refusals_;
};

} // namespace muster::transport
