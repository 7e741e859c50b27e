// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The messages of one actor that muster has not accepted yet, because their recipient or its link is behind.
#include "actor.hpp"
#include <deque>
#include <functional>
#include <muster/node/remote_adapter.hpp>
#include <unordered_map>

namespace actors {

/// Not thread-safe. It holds what its actor sends in one call, and the responses to actors that are behind.
class Outbox {
public:
    /// Runs a function on the actor's strand, and then resumes the actor. It does nothing once the actor is
    /// destroyed. Any thread.
    using Post = std::function<void(std::function<void()>)>;
    /// With so many waiting messages, responses suspend the actor too.
    static constexpr std::size_t waiting_max = 1'000'000;

    Outbox(muster::Node& node, Post post) : node_(node), post_(std::move(post)) {}

    /// Passes the message to muster, now or when there is room. Those to one address keep their order.
    void send(const ActorAddress& to, Message message, bool is_response);
    bool empty() const { return waiting_ == 0; }
    bool suspends_actor() const { return waiting_ != waiting_responses_ || waiting_ >= waiting_max; }

private:
    struct Entry {
        ActorAddress to;
        Message message;
        bool is_response = false;
    };

    /// False if there is no room. resume() then follows.
    bool try_send(const Entry& entry);
    void resume(const ActorAddress& to);

    muster::Node& node_;
    const Post post_;
    std::unordered_map<ActorAddress, std::deque<Entry>> queues_; ///< none is empty
    std::size_t waiting_ = 0;
    std::size_t waiting_responses_ = 0;
};

} // namespace actors
