// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Router::Retries: sends a shard's asks with an idempotency key again after a failover
/// (internals/sharding.md, Retries).
///
/// While a key has such an ask, all asks to that key form a *line*, in the order in which they were first
/// sent. Each is *open* until it has an outcome, or *waits* to be sent. These rules keep a retry safe:
///  - No ask runs twice. A retry is sent only within half of the time for which every host keeps replies, and
///    its timeout on the host is at most the other half.
///  - No ask runs after a later message. A tell, or an ask that an entity has answered, ends the line before
///    it. A retry is sent only when no ask of its line is open, and then ahead of all later messages.
///  - A later ask may have committed although its reply is lost. So a line with such an ask first sends
///    *lookups*, which get the kept reply and start no turn.
#include "router.hpp"
#include <list>

namespace muster::sharding {

class Router::Retries {
public:
    Retries(Router& router, Shard shard) noexcept : router_(router), shard_(shard) {}

    /// The asker with which an ask is to be submitted. Without `rewrite` it is not retried. Any thread.
    Asker follow(const Asker& caller, Rewrite rewrite);

    // The shard's mutex is held for the rest.
    bool empty() const noexcept { return lines_.empty(); }
    /// In place of Router::send_now().
    TellResult send(Path& path, const Outgoing& out);
    /// Sends the waiting asks that must precede `out`. False if one has found no room. After true, a
    /// second call sends nothing.
    bool send_ahead_of(Path& path, const Outgoing& out);
    /// Ends the asks that have expired or were cancelled, and sends those that are due.
    void tend(Path& path, Instant now);
    /// `out` returns from the window to the buffer, and will pass send() again.
    void on_taken_back(const Outgoing& out);
    /// After the window was taken back.
    void on_route(const Redirection& to);
    /// A host has come that keeps replies only for this long.
    void limit_to(Duration replies_kept_for);
    /// Fails the waiting asks with `why`.
    void close(const Error& why);

private:
    class Attempt;
    using Attempts = std::list<std::shared_ptr<Attempt>>;
    struct Line {
        Attempts asks;
        std::size_t waiting = 0;
        Instant not_before{};
        bool is_released = false;   ///< the waiting asks only need room
        bool is_looking_up = false; ///< the last release was only for lookups
    };
    using Lines = std::map<std::string, Line, std::less<>>;

    /// Whether the outcome is not for the caller, because the ask is retried. Takes the shard's mutex.
    bool keeps(Attempt& ask, const result<Answer>& outcome, bool is_failover);
    /// Replaces `failed` in its line with a retry that waits. False if there may be none.
    bool retry_later(Attempt& failed, Error why);
    /// False at the limit of the bytes that wait.
    bool start_waiting(Attempt& ask);
    void stop_waiting(Attempt& ask) noexcept;
    /// `is_followed`: a message follows that cannot wait, so the asks that were never sent go in any case.
    bool send_waiting(Path& path, Line& line, Instant now, bool is_followed);
    TellResult send_again(Path& path, const std::shared_ptr<Attempt>& ask, Instant now);
    /// For an ask that waits. False if it may go on waiting.
    bool expire(Attempt& ask, Instant now);
    void append(Attempt& ask, const Outgoing& out);
    /// It is not retried any more, and fails if it waits. Keep a reference to `ask` meanwhile.
    void give_up(Attempt& ask);
    void give_up_before(Line& line, Attempts::iterator end);
    /// As give_up(), but its caller goes on waiting.
    void remove(Attempt& ask);
    /// A line begins with an ask that may be retried, or is erased. Returns the next line.
    Lines::iterator tidy(Lines::iterator line);
    Instant now() const;

    Router& router_;
    const Shard shard_;
    Lines lines_;
};

} // namespace muster::sharding
