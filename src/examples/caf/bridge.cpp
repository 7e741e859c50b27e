// SPDX-License-Identifier: Apache-2.0
#include "bridge.hpp"

#include "protocol.hpp"
#include "receiver.hpp"
#include <boost/asio/use_future.hpp>
#include <caf/sec.hpp>

namespace caf_bridge {

/// Ties the bridge to the life of an actor system.
class Bridge::Module final : public caf::actor_system::module {
public:
    Module(std::shared_ptr<Bridge> bridge, caf::actor_system& system, muster::ClusterDaemonHandle& node)
        : bridge_(std::move(bridge)), system_(system), node_(node) {}

    /// CAF has no setter for its node id: its own middleman writes it here as a friend. No actor exists yet.
    void init(caf::actor_system_config& /*config*/) override {
        const_cast<caf::node_id&>(system_.node()) = node_id_of(node_.unique_address());
    }
    void start() override {
        const auto context = std::make_shared<Context>(system_, node_, bridge_->limits_);
        bridge_->exchange_parts({context, std::make_shared<RemoteActors>(context)});
    }
    void stop() override {
        const Parts parts = bridge_->exchange_parts({});
        parts.context->stop();
        parts.remotes->clear();
        parts.context->locals->clear();
    }
    id_t id() const override { return network_manager; }
    void* subtype_ptr() override { return this; }

private:
    const std::shared_ptr<Bridge> bridge_;
    caf::actor_system& system_;
    muster::ClusterDaemonHandle& node_;
};

Bridge::Bridge(const Limits& limits) : limits_(limits) {
    if (limits.reserve_bytes_max < limits.backlog_bytes_max)
        throw muster::ErrorException{
            {muster::Errc::invalid_argument, "reserve_bytes_max", "use at least backlog_bytes_max"}};
    if (limits.stall_timeout.count() <= 0)
        throw muster::ErrorException{{muster::Errc::invalid_argument, "stall_timeout", "use at least 1 ms"}};
}

muster::result<void> Bridge::install(caf::actor_system_config& config, muster::ClusterDaemonHandle& node) {
    if (node.snapshot().self_status() != muster::MemberStatus::Up)
        return muster::Error{muster::Errc::invalid_argument, "CAF bridge",
                             "the node is not Up; wait for async_up() before install()"};
    config.module_factories.emplace_back([self = shared_from_this(), &node](caf::actor_system& system) {
        return new Module(self, system, node); // CAF owns it
    });
    return {};
}

Bridge::Parts Bridge::parts() {
    const std::scoped_lock lock{mutex_};
    return parts_;
}

Bridge::Parts Bridge::exchange_parts(Parts next) {
    const std::scoped_lock lock{mutex_};
    return std::exchange(parts_, std::move(next));
}

caf::error Bridge::publish(const std::string& name, const caf::actor& actor) {
    const auto context = parts().context;
    if (!context || !actor || actor.node() != context->system.node())
        return caf::sec::cannot_publish_invalid_actor;
    context->locals->publish(name, caf::actor_cast<caf::strong_actor_ptr>(actor));
    return {};
}

caf::expected<caf::actor> Bridge::lookup(const muster::Address& member, const std::string& name,
                                         std::chrono::milliseconds timeout) {
    const Parts own = parts();
    if (!own.context)
        return caf::make_error(caf::sec::remote_lookup_failed, "no actor system uses this bridge");
    const muster::Tell question{.target_path = names_path, .payload = muster::payload_of(name)};
    const auto answer = own.context->node.async_ask(member, question, timeout, boost::asio::use_future).get();
    if (!answer) return caf::make_error(caf::sec::remote_lookup_failed, answer.error().message());
    const caf::actor_id id = parse_actor_id(answer->payload.text());
    const caf::node_id node = node_id_of(answer->from);
    caf::strong_actor_ptr actor;
    if (id != 0)
        actor =
            node == own.context->system.node() ? own.context->locals->find(id) : own.remotes->proxy(node, id);
    if (!actor) return caf::make_error(caf::sec::no_actor_published_at_port, name);
    return caf::actor_cast<caf::actor>(std::move(actor));
}

void Bridge::deliver(std::string_view target_path, std::string_view manifest, const muster::Slice& payload,
                     std::optional<std::string_view> sender_path) {
    const muster::ReceivedTell tell{.target_path = target_path,
                                    .manifest = manifest,
                                    .sender_path = sender_path,
                                    .payload = payload.bytes()};
    deliver_batch({&tell, 1});
}

void Bridge::deliver_batch(std::span<const muster::ReceivedTell> tells) {
    bool is_handled = false;
    if (const Parts own = parts(); own.context)
        own.context->if_running([&] {
            receive_tells(*own.context, *own.remotes, tells);
            is_handled = true;
        });
    if (is_handled) return;
    const std::string cause = "no CAF actor system runs on this node";
    for (const muster::ReceivedTell& tell : tells) muster::Delivery::of(tell).fail(cause);
    throw muster::TellsFailed{tells.size(), tells.front().target_path, cause}; // muster counts and logs it
}

std::shared_ptr<muster::ActorLife> Bridge::life_of(std::string_view path) {
    std::shared_ptr<muster::ActorLife> life;
    if (const auto context = parts().context)
        context->if_running([&] { life = context->locals->life_of(actor_id_of(path)); });
    return life;
}

} // namespace caf_bridge
