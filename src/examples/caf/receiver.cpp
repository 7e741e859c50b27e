// SPDX-License-Identifier: Apache-2.0
#include "receiver.hpp"

#include "protocol.hpp"
#include <caf/message_builder.hpp>
#include <caf/sec.hpp>

namespace caf_bridge {
namespace {

/// A message that counts in its peer's Backlog until CAF has handled or dropped it.
class CountedElement final : public caf::mailbox_element {
public:
    CountedElement(Envelope&& envelope, std::shared_ptr<Backlog> backlog, const Backlog::Share& share)
        : mailbox_element(std::move(envelope.sender), envelope.id, std::move(envelope.stages)),
          // CAF expects storage behind an empty message, too.
          content_(envelope.content.empty() ? caf::message_builder{}.to_message()
                                            : std::move(envelope.content)),
          backlog_(std::move(backlog)), share_(share) {}
    ~CountedElement() override { backlog_->remove(share_); }

    caf::type_erased_tuple& content() override { return content_; }
    const caf::type_erased_tuple& content() const override { return content_; }
    caf::message move_content_to_message() override { return std::move(content_); }
    caf::message copy_content_to_message() const override { return content_; }

private:
    caf::message content_;
    const std::shared_ptr<Backlog> backlog_;
    const Backlog::Share share_;
};

/// Handles the tells of one peer.
class Receiver {
public:
    Receiver(Context& context, RemoteActors& remotes, const muster::UniqueAddress& from)
        : context_(context), remotes_(remotes), peer_(remotes.peer(from)) {}

    void receive(const muster::Delivery& tell) const {
        const caf::actor_id target = actor_id_of(tell.path());
        if (target != 0 && tell.manifest() == message_manifest) return on_message(target, tell.raw());
        if (target != 0 && (tell.manifest() == link_manifest || tell.manifest() == unlink_manifest))
            return on_link(target, tell);
        if (tell.path() == names_path) return on_lookup(tell);
        context_.services.count("caf.dropped.unreadable");
        tell.fail("this path is not served by the CAF bridge");
    }

private:
    void on_message(caf::actor_id target, const muster::ReceivedTell& tell) const {
        Envelope envelope;
        caf::error error = decode_envelope(remotes_.unit(), tell.payload, envelope);
        if (envelope.sender_id != 0) envelope.sender = remotes_.sender(*peer_, envelope.sender_id);
        if (error) {
            context_.services.count("caf.dropped.unreadable");
            if (!envelope.id.is_response())
                return fail_request(envelope.sender, envelope.id, std::move(error));
            envelope.content = caf::make_message(std::move(error));
        }
        const caf::strong_actor_ptr actor = context_.locals->find(target);
        if (!actor) {
            context_.services.count("caf.dropped.no_actor");
            return fail_request(envelope.sender, envelope.id, caf::sec::request_receiver_down);
        }
        if (auto element = admit(std::move(envelope), tell)) actor->enqueue(std::move(element), nullptr);
    }

    /// Null if the message is dropped. Responses are limited by their requests, and streams by their credit.
    caf::mailbox_element_ptr admit(Envelope&& envelope, const muster::ReceivedTell& tell) const {
        if (envelope.id.is_response() || envelope.id.is_stream_message())
            return caf::make_mailbox_element(std::move(envelope.sender), envelope.id,
                                             std::move(envelope.stages), std::move(envelope.content));
        Backlog& backlog = *peer_->backlog;
        const std::optional<Backlog::Share> share =
            envelope.id.is_urgent_message() ? backlog.add_urgent(tell) : backlog.add(tell);
        if (share)
            return caf::mailbox_element_ptr{new CountedElement(std::move(envelope), peer_->backlog, *share)};
        context_.services.count("caf.dropped.urgent");
        fail_request(
            envelope.sender, envelope.id,
            caf::make_error(caf::sec::runtime_error, "unhandled urgent messages exceed reserve_bytes_max"));
        return nullptr;
    }

    /// If the actor has exited, the peer learns that from its watch.
    void on_link(caf::actor_id target, const muster::Delivery& tell) const {
        const caf::strong_actor_ptr actor = context_.locals->find(target);
        const caf::strong_actor_ptr other = remotes_.proxy(peer_->id, parse_actor_id(tell.text()));
        if (!actor || !other) return;
        if (tell.manifest() == link_manifest)
            other->get()->add_link(actor->get());
        else
            other->get()->remove_link(actor->get());
    }

    void on_lookup(const muster::Delivery& ask) const {
        const caf::actor_id id = context_.locals->id_of(ask.text());
        ask.reply(muster::text(id == 0 ? std::string{} : std::to_string(id)));
    }

    Context& context_;
    RemoteActors& remotes_;
    const std::shared_ptr<Peer> peer_;
};

} // namespace

void receive_tells(Context& context, RemoteActors& remotes, std::span<const muster::ReceivedTell> tells) {
    const muster::UniqueAddress* const from = tells.front().from; // a batch comes from one link
    if (!from) return context.services.count("caf.dropped.unreadable", tells.size());
    const Receiver receiver{context, remotes, *from};
    for (const muster::ReceivedTell& tell : tells) {
        try {
            receiver.receive(muster::Delivery::of(tell));
        } catch (const std::exception&) { // of a type's own deserializer; the other tells must still arrive
            context.services.count("caf.dropped.unreadable");
        }
    }
}

} // namespace caf_bridge
