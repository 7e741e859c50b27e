// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs the actors of CAF 0.17 over muster, in place of CAF's middleman (README.md).
#include "flow_control.hpp"
#include <caf/actor.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/expected.hpp>

namespace caf_bridge {

class Context;
class RemoteActors;

/// The sink of one node, and the network module of one actor system. Thread-safe.
///
///     auto bridge = std::make_shared<caf_bridge::Bridge>();
///     auto node = muster::ClusterRemoteAdapter::start(*runtime, node_config, bridge).value();
///     node.async_up(boost::asio::use_future).get().value();
///     bridge->install(caf_config, node).value();
///     caf::actor_system system{caf_config};
class Bridge final : public muster::RemoteMessageSink, public std::enable_shared_from_this<Bridge> {
public:
    /// Throws muster::ErrorException if the reserve is less than the backlog's limit, or stall_timeout is not
    /// positive.
    explicit Bridge(const Limits& limits = {});

    /// Adds the bridge to the actor system that is made from `config`, which must not load CAF's middleman.
    /// `node` has this bridge as its sink, and must outlive that system.
    /// Error: invalid_argument if the node is not Up. Before that its uid may change, and members may not
    /// know it.
    muster::result<void> install(caf::actor_system_config& config, muster::ClusterDaemonHandle& node);

    /// Lets lookup() find an actor of this system, until it exits or another actor takes the name.
    /// Error: cannot_publish_invalid_actor for a null or remote handle, and while no actor system runs.
    caf::error publish(const std::string& name, const caf::actor& actor);
    /// The actor that is published on a member, which may be this node. Blocks the calling thread, which must
    /// not be one of muster's loops.
    /// Errors: no_actor_published_at_port; remote_lookup_failed, with the cause as its context.
    caf::expected<caf::actor> lookup(const muster::Address& member, const std::string& name,
                                     std::chrono::milliseconds timeout = std::chrono::seconds{10});

    void deliver(std::string_view target_path, std::string_view manifest, const muster::Slice& payload,
                 std::optional<std::string_view> sender_path) override;
    void deliver_batch(std::span<const muster::ReceivedTell> tells) override;
    std::shared_ptr<muster::ActorLife> life_of(std::string_view path) override;
    bool accepts_calls_on_io_loops() const noexcept override { return true; }

private:
    class Module;
    /// Both are null while no actor system runs.
    struct Parts {
        std::shared_ptr<Context> context;
        std::shared_ptr<RemoteActors> remotes;
    };
    Parts parts();
    Parts exchange_parts(Parts next);

    const Limits limits_;
    std::mutex mutex_;
    Parts parts_;
};

} // namespace caf_bridge
