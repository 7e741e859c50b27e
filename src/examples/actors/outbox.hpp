// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The sending side of one actor, with credit per recipient.
///
/// After each `credit_step_bytes` to a recipient, an ask follows the messages into its mailbox. The recipient
/// replies when it has handled them. The sender is suspended while `credit_bytes` await such replies.
/// An ask always ends, so neither a dead recipient nor a lost session can keep the credit.
#include "actor.hpp"
#include <deque>
#include <functional>
#include <muster/node/remote_adapter.hpp>
#include <unordered_map>

namespace actors {

inline constexpr std::string_view credit_manifest = "actors.credit";
inline constexpr std::size_t credit_bytes = std::size_t{512} << 10;
inline constexpr std::size_t credit_step_bytes = credit_bytes / 4;
/// About what a waiting message takes beside its type and body.
inline constexpr std::size_t message_overhead_bytes = 200;

inline std::size_t bytes_of(const Message& message) {
    return message_overhead_bytes + message.type.size() + message.body.size();
}

/// Not thread-safe. It holds at most what its actor sends in one call.
class Outbox {
public:
    /// Runs a function on the actor's strand, and then resumes the actor. It does nothing once the actor is
    /// destroyed. Any thread.
    using Post = std::function<void(std::function<void()>)>;

    Outbox(muster::Node& node, Post post) : node_(node), post_(std::move(post)) {}

    void add(const ActorAddress& to, Message message, bool needs_credit);
    /// Passes the messages to muster, in order. False if some have to wait for room.
    bool flush();
    bool has_credit() const { return exhausted_recipients_ == 0 && awaited_.size() < recipients_max; }

private:
    /// At this size of `unasked_`, all its recipients are asked. At this size of `awaited_`, the actor waits.
    static constexpr std::size_t recipients_max = 1024;

    struct Entry {
        ActorAddress to;
        Message message;
        bool needs_credit = false;
    };

    bool try_send(const Entry& entry);
    void charge(const ActorAddress& to, std::size_t bytes);
    void await_credit(const ActorAddress& to, std::size_t bytes);
    void ask_for_credit(const ActorAddress& to, std::size_t bytes);
    void on_credit(const ActorAddress& from, std::size_t bytes);
    void later(std::function<void()> action);

    muster::Node& node_;
    const Post post_;
    std::deque<Entry> entries_;
    bool waits_for_room_ = false;
    std::unordered_map<ActorAddress, std::size_t> unasked_; ///< bytes sent since the last ask
    std::unordered_map<ActorAddress, std::size_t> awaited_; ///< bytes for which asks are open
    std::size_t exhausted_recipients_ = 0;                  ///< those with `credit_bytes` in `awaited_`
};

} // namespace actors
