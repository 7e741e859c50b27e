// SPDX-License-Identifier: Apache-2.0
#include "delivery_shapes.hpp"

#include "delivery_port.hpp"
#include "forwarding.hpp"
#include "node/messaging/asks/ask_failure.hpp"
#include <muster/node/dispatcher.hpp>
#include <string>
#include <string_view>

namespace muster {
namespace {

constexpr std::string_view misfit_counter = "node.messages.dropped.misfit";

} // namespace

std::shared_ptr<wire::ShapeDirectory> make_shape_directory(const NodeAccess& node, Metrics& metrics) {
    auto observer = [gate = node.gate, &misfits = metrics.counter(misfit_counter)](
                        const UniqueAddress& peer, const Error& why, bool is_first) {
        gate->pass([&](net::Runtime& runtime) {
            misfits.add();
            if (is_first)
                runtime.log().error("node.message.misfit", peer.to_string(), {{"error", why.advice}});
        });
    };
    return std::make_shared<wire::ShapeDirectory>(node.transport->self().address(), std::move(observer));
}

wire::detail::ShapeCheck* detail::DeliveryShapes::of(const Delivery& delivery) noexcept {
    return delivery.port_ ? delivery.port_->shapes.get() : nullptr;
}

bool detail::DeliveryShapes::admit(const Delivery& delivery, const wire::detail::MessageUse& use) {
    if (!delivery.port_ || !delivery.from()) return true;
    const auto fit = delivery.port_->shapes->check(use, {delivery.from(), relay_of(delivery.raw())});
    if (fit) return true;

    if (delivery.is_question()) {
        // Not Delivery::fail(), which is for an ask that a handler has seen.
        const std::string failure = ask_refusal_payload(Errc::mismatch, fit.error().advice);
        static_cast<void>(delivery.reply(ask_failed_manifest, payload_of(failure)));
    }
    show_dead_letter_later(delivery, *delivery.port_);
    return false;
}

void detail::DeliveryShapes::refuse(const Delivery& lost, Responder asker, const Error& why) {
    const std::string failure = ask_refusal_payload(Errc::mismatch, why.advice);
    static_cast<void>(asker.reply({.manifest = ask_failed_manifest, .payload = payload_of(failure)}));
    if (!lost.port_) return;
    lost.port_->node.gate->pass(
        [](net::Runtime& runtime) { runtime.metrics().counter(misfit_counter).add(); });
    show_dead_letter_later(lost, *lost.port_);
}

} // namespace muster
