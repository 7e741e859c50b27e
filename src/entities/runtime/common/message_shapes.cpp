// SPDX-License-Identifier: Apache-2.0
#include "message_shapes.hpp"

#include "wire/shape_fit.hpp"

namespace muster::sharding {
namespace {

/// Per message and per reply. Rows come from few releases. At the limit all verdicts are forgotten.
constexpr std::size_t kept_verdicts_max = 16;

} // namespace

std::string shape_for_row(std::string (*shape)()) { return shape ? shape_for_row(shape()) : std::string{}; }

std::string shape_for_row(std::string text) {
    if (text.size() > wire::Shape::text_bytes_max || text == "unknown") return {};
    return text;
}

MessageShapes::MessageShapes(std::span<const detail::ActorHandler> handlers) : handlers_(handlers) {
    shapes_.reserve(handlers.size());
    for (const detail::ActorHandler& handler : handlers)
        shapes_.push_back({{shape_for_row(handler.message_shape)}, {shape_for_row(handler.reply_shape)}});
    for (OfHandler& shapes : shapes_)
        if (auto parsed = wire::Shape::parse(shapes.message.text)) shapes.parsed_message = *std::move(parsed);
}

result<void> MessageShapes::check_message(const detail::ActorHandler& handler,
                                          const std::string& written) const {
    const auto fit = fit_of_message(handler, written);
    if (fit) return {};
    return Error{Errc::mismatch,
                 {},
                 "the stored message does not fit this program: " + fit.error().subject + ": " +
                     fit.error().advice + ", or use `muster entity discard`"};
}

result<void> MessageShapes::check_reply(const detail::ActorHandler& handler,
                                        const std::string& written) const {
    const auto fit = fit_of_reply(handler, written);
    if (fit) return {};
    return Error{Errc::mismatch,
                 {},
                 "this ask has run already, and its kept reply does not fit this program: " +
                     fit.error().subject + ": " + fit.error().advice};
}

result<void> MessageShapes::fit_of_message(const detail::ActorHandler& handler,
                                           const std::string& other) const {
    return check(shapes_of(handler).message, other, handler.manifest);
}

result<void> MessageShapes::fit_of_reply(const detail::ActorHandler& handler,
                                         const std::string& other) const {
    return check(shapes_of(handler).reply, other, "reply");
}

result<void> MessageShapes::check(const Reader& reader, const std::string& written,
                                  std::string_view root) const {
    if (written == reader.text || written.empty() || reader.text.empty()) [[likely]]
        return {};
    const std::scoped_lock lock{mutex_};
    if (const auto known = reader.verdicts.find(written); known != reader.verdicts.end())
        return known->second;
    if (reader.verdicts.size() == kept_verdicts_max) reader.verdicts.clear();
    return reader.verdicts.emplace(written, wire::check_fit_of_texts(written, reader.text, root))
        .first->second;
}

} // namespace muster::sharding
