// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tells each mailbox of a prefix which handlers lie below it, so that its pause spares them
/// (flow-control.md, Which paths are paused).
///
/// The HandlerTable cannot list the paths below a prefix. So this class keeps all paths a second time, in
/// order, but only once a node with fair queues has a prefix with a mailbox.
#include "handler_table.hpp"
#include "mailbox/mailbox.hpp"
#include "wire/pause_rules.hpp"
#include <optional>
#include <set>

namespace muster {

/// Not thread-safe.
class PrefixMailboxes {
public:
    /// With more handlers below it, a mailbox holds each of its paths singly.
    static constexpr std::size_t exceptions_max = 1024;

    explicit PrefixMailboxes(const HandlerTable& table) noexcept : table_(table) {}

    /// The node has fair queues.
    void enable();
    /// After the handler was added to the table. `mailbox` may be null.
    void add(std::uint32_t number, std::shared_ptr<mail::Mailbox> mailbox);
    /// Before the handler is removed from the table.
    void remove(std::uint32_t number);

private:
    using Mailboxes = std::map<std::string, std::shared_ptr<mail::Mailbox>, std::less<>>;

    void list_handlers_if_needed();
    void update_prefixes_of(std::string_view path) const;
    void update(const Mailboxes::value_type& prefix) const;

    const HandlerTable& table_;
    std::vector<bool> is_added_; ///< by the number of the slot
    Mailboxes mailboxes_;
    std::optional<std::set<wire::PathPattern, wire::PatternOrder>> handlers_;
    bool is_enabled_ = false;
};

} // namespace muster
