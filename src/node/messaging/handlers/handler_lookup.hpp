// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HandlerLookup finds the recipient of a tell: a handler, the node itself, or the application's sink. The
/// lookup works on a batch of tells, so that their cache misses overlap.
#include "base/prefetch.hpp"
#include "call_run.hpp"
#include "delivering.hpp"
#include "handler_mailbox.hpp"
#include "handler_table.hpp"
#include "wire/service_path.hpp"
#include <algorithm>
#include <array>
#include <cstring>

namespace muster {

/// The handler of a path that has a mailbox.
struct MailboxEnqueue {
    void operator()(const Delivery& next) const {
        if (mailbox->is_coroutine_on_loop_of(*port)) return (*run)->call_or_put(*mailbox, next, **port);
        mailbox->put_delivered(next.raw(), *port);
    }

    std::shared_ptr<HandlerMailbox> mailbox;
    Delivery::Port* const* port; ///< the Dispatcher's, which changes with its node
    CallRun* const* run;         ///< the Dispatcher's, which changes with each batch
    std::array<const void*, 3> call_memory = mailbox->call_memory();
};

/// For any thread, during a Reading or a LookupGuard of the table.
class HandlerLookup {
public:
    using Found = HandlerTable::Found;

    /// `port` is null without a node. The tags of interned texts belong to the sink, if there is one.
    HandlerLookup(const HandlerTable& table, const Delivery::Port* port, bool owns_tags) noexcept
        : table_(table), port_(port), owns_tags_(owns_tags) {}

    /// The paths of replies, forwards, watches, services and incarnations.
    static bool is_reserved(std::string_view path) noexcept { return path.starts_with(wire::ask_path_front); }
    static bool may_have_handler(std::string_view path) noexcept {
        return !is_reserved(path) || is_service_path(path);
    }
    std::string_view own_path(std::string_view target) const noexcept {
        return port_ ? port_->own_path(target) : target;
    }
    bool has_reserved(std::span<const ReceivedTell> tells) const noexcept {
        const char* before = nullptr; // many tells have one interned target
        for (const ReceivedTell& tell : tells) {
            if (tell.target_path.data() == before) continue;
            before = tell.target_path.data();
            if (is_reserved(port_ ? port_->without_address(tell.target_path) : tell.target_path)) return true;
        }
        return false;
    }
    /// Whether the node itself is the recipient of a tell without a handler.
    bool is_for_node(const ReceivedTell& tell) const noexcept;
    /// The first few different targets, for the log.
    std::string list_paths(std::span<const ReceivedTell> tells) const;

    /// Fills the empty `found`, for at most HandlerTable::queries_max tells. Each pass starts the cache
    /// misses of all tells before the next one waits for them.
    void find(std::span<const ReceivedTell> tells, std::span<Found> found) const {
        if (table_.size() == 0) return;
        for (std::size_t i = 0; owns_tags_ && i < tells.size(); ++i)
            if (tells[i].target_tag) found[i] = table_.candidate(*tells[i].target_tag);

        bool is_complete = true;
        for (Found& one : found) {
            if (one.slot && one.is_current()) [[likely]] {
                prefetch_closure(one.slot->handler);
            } else {
                one = {};
                is_complete = false;
            }
        }
        if (!is_complete) find_by_paths(tells, found);

        for (const Found& one : found) {
            const auto* const queued = one.slot ? one.slot->handler.target<MailboxEnqueue>() : nullptr;
            if (!queued) break;
            queued->mailbox->prefetch();
            if (queued->call_memory.front() == nullptr) continue;
            for (const void* const memory : queued->call_memory) prefetch_line(memory);
        }
    }

    /// The sink gets the paths of this incarnation without its uid, and no expired ask. It needs no Reading
    /// or LookupGuard.
    void give_to_sink(RemoteMessageSink& sink, std::span<const ReceivedTell> tells, AskAdmission& admission,
                      BatchFailures& failures) const;
    /// give_to_sink() in one pass, for tells without handlers of which none may expire. Does nothing and
    /// returns false if one of them may be for the node. Throws as BatchFailures::report().
    bool try_give_all_to_sink(RemoteMessageSink& sink, std::span<const ReceivedTell> tells) const;
    /// Whether the node's asks_expire applies.
    bool may_expire(const ReceivedTell& tell) const noexcept {
        return tell.time && port_ != nullptr && port_->asks_expire;
    }
    bool any_may_expire(std::span<const ReceivedTell> tells) const noexcept {
        return port_ != nullptr && port_->asks_expire &&
               std::ranges::any_of(tells,
                                   [](const ReceivedTell& tell) { return static_cast<bool>(tell.time); });
    }

private:
    void call_sink(RemoteMessageSink& sink, std::span<const ReceivedTell> tells,
                   BatchFailures& failures) const;
    /// A std::function begins with a pointer to its closure, or with the closure's first capture, which
    /// usually points to the actor. Prefetching any other value is harmless.
    static void prefetch_closure(const Dispatcher::Handler& handler) noexcept {
        const void* first = nullptr;
        std::memcpy(static_cast<void*>(&first), static_cast<const void*>(&handler), sizeof first);
        if (first) prefetch_line(first);
    }
    void find_by_paths(std::span<const ReceivedTell> tells, std::span<Found> found) const;
    bool is_foreign_prefix(const HandlerTable::Slot& slot, const ReceivedTell& tell) const noexcept;
    bool names_incarnation(const ReceivedTell& tell) const noexcept;

    const HandlerTable& table_;
    const Delivery::Port* const port_;
    const bool owns_tags_;
};

} // namespace muster
