// SPDX-License-Identifier: Apache-2.0
#include "proxy.hpp"

#include "protocol.hpp"
#include <caf/sec.hpp>
#include <caf/system_messages.hpp>

namespace caf_bridge {
namespace {

/// A thread keeps no larger buffer for its next message.
constexpr std::size_t kept_buffer_bytes_max = std::size_t{1} << 20;

} // namespace

Peer::Peer(Context& context, const muster::UniqueAddress& incarnation)
    : address(incarnation), id(node_id_of(incarnation)),
      outlet(context.node, address.address(), context.flow),
      backlog(std::make_shared<Backlog>(context.flow, context.services)) {
    context.flow->add(backlog);
}

Proxy::Proxy(caf::actor_config& config, std::shared_ptr<Context> context, std::shared_ptr<Peer> peer,
             muster::ActorAddress target, muster::Registration watch)
    : actor_proxy(config), context_(std::move(context)), peer_(std::move(peer)), target_(std::move(target)),
      watch_(std::move(watch)) {}

void Proxy::enqueue(caf::mailbox_element_ptr element, caf::execution_unit* /*unit*/) {
    if (is_exit_of_link(*element)) return;
    if (getf(is_terminated_flag)) {
        context_->services.count("caf.dropped.dead_proxy");
        return fail_request(element->sender, element->mid, caf::sec::request_receiver_down);
    }
    caf::error error = send(*element);
    if (!error) return;
    context_->services.count("caf.dropped.unsent");
    if (!element->mid.is_response()) return fail_request(element->sender, element->mid, std::move(error));
    // The requester learns why there is no response. If that fails too, its request times out.
    static_cast<void>(send(*caf::make_mailbox_element(element->sender, element->mid, {}, std::move(error))));
}

caf::error Proxy::send(caf::mailbox_element& element) {
    thread_local std::vector<char> bytes;
    if (is_local(element.sender)) context_->locals->add(element.sender);
    if (auto error = encode_envelope(context_->system, element, bytes)) return error;
    const bool is_response = element.mid.is_response();
    const muster::TellResult told =
        peer_->outlet.send({.target_path = target_.path(),
                            .manifest = message_manifest,
                            .payload = std::as_bytes(std::span{bytes}),
                            .priority = element.is_high_priority() && !is_response,
                            .reply = is_response});
    if (bytes.capacity() > kept_buffer_bytes_max) std::vector<char>{}.swap(bytes);
    if (told == muster::TellResult::Queued) return {};
    return caf::make_error(caf::sec::no_route_to_receiving_node, std::string{to_string(told)});
}

bool Proxy::is_local(const caf::strong_actor_ptr& actor) const {
    return actor && actor->node() == context_->system.node();
}

/// A link exists on both nodes, each time with a proxy, whose death signals the exit. Sending the exit
/// message too would signal it twice.
bool Proxy::is_exit_of_link(const caf::mailbox_element& element) const {
    const caf::type_erased_tuple& content = element.content();
    if (content.size() != 1 || content.type_nr(0) != caf::type_nr<caf::exit_msg>::value) return false;
    const auto source = caf::actor_cast<caf::strong_actor_ptr>(content.get_as<caf::exit_msg>(0).source);
    return is_local(source) && source->get()->getf(is_cleaned_up_flag);
}

bool Proxy::add_backlink(caf::abstract_actor* other) {
    if (!actor_proxy::add_backlink(other)) return false;
    send_link(link_manifest, *other);
    return true;
}

bool Proxy::remove_backlink(caf::abstract_actor* other) {
    if (!actor_proxy::remove_backlink(other)) return false;
    send_link(unlink_manifest, *other);
    return true;
}

/// CAF holds the locks of both actors here, so this neither waits nor attaches to `other`.
void Proxy::send_link(std::string_view manifest, caf::abstract_actor& other) {
    const caf::strong_actor_ptr actor{other.ctrl()};
    if (!is_local(actor)) return;
    if (context_->locals->insert(actor))
        context_->services.post([context = context_, linked = actor->id()] {
            context->if_running([&] { context->locals->observe(linked); });
        });
    const std::string linked = std::to_string(actor->id());
    const muster::Tell tell{
        .target_path = target_.path(), .manifest = manifest, .payload = muster::payload_of(linked)};
    if (peer_->outlet.send_without_waiting(tell) != muster::TellResult::Queued)
        context_->services.count("caf.dropped.unsent");
}

void Proxy::kill_proxy(caf::execution_unit* unit, caf::error reason) { cleanup(std::move(reason), unit); }

} // namespace caf_bridge
