// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Sender chooses the path of an outgoing tell by the calling thread. A worker sends through its Outlet,
/// which batches tells to save locks. Any other thread calls the transport.
#include <memory>
#include <muster/node/awaited_send.hpp>
#include <muster/transport/transport.hpp>
#include <optional>
#include <vector>

namespace muster {

class LocalReplies;
class Outlet;

/// Any thread. The functions that send must be called inside the node's gate.
class Sender : public std::enable_shared_from_this<Sender> {
public:
    explicit Sender(ClusterTransport& transport);

    /// By worker. Before the node starts.
    void set_outlets(std::vector<std::shared_ptr<Outlet>> outlets) noexcept { outlets_ = std::move(outlets); }
    /// By loop. Before the node starts.
    void add_local_replies(std::shared_ptr<LocalReplies> replies) {
        local_replies_.push_back(std::move(replies));
    }
    LocalReplies& local_replies(std::size_t loop) const noexcept { return *local_replies_[loop]; }
    /// False unless `reply` is for a local ask of this node, and has been queued for its loop.
    bool reply_locally(const Address& to, const Tell& reply) const;
    /// That of the calling worker; null on any other thread.
    Outlet* outlet() const noexcept { return outlets_.empty() ? nullptr : find_outlet(); }

    /// False on a GossipTransportAdapter.
    bool carries_tells() const noexcept { return carries_tells_; }

    // As the functions of ClusterTransport.
    TellResult tell(const Address& to, const Tell& tell) const;
    TellResult tell_actor(const ActorAddress& to, const Tell& tell) const;
    WaitTicket tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done) const;
    TellRoute route(const Address& to) const;
    /// The cheap first attempt of a tell that may wait. Nothing if it needs tell_when_room().
    std::optional<TellResult> try_tell(const Address& to, const Tell& tell) const;

private:
    class Route;
    Outlet* find_outlet() const noexcept;

    ClusterTransport& transport_;
    const Address self_;
    const bool carries_tells_;
    std::vector<std::shared_ptr<LocalReplies>> local_replies_;
    std::vector<std::shared_ptr<Outlet>> outlets_;
};

/// Why a tell was not accepted.
Error tell_error(TellResult answer, const std::string& to);

} // namespace muster
