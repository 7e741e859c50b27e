// SPDX-License-Identifier: Apache-2.0
#pragma once
/// MessageShapes: whether a stored or moved message, or a kept reply, fits this program. Such a row holds the
/// text of its shape, so it can be checked without a further read (internals/actors.md, Shapes).
#include "wire/shape.hpp"
#include <map>
#include <muster/sharding/actor/base.hpp>
#include <mutex>
#include <vector>

namespace muster::sharding {

/// What a row holds for the type that `shape` describes. Empty without one, and for one that is not checked.
std::string shape_for_row(std::string (*shape)());
std::string shape_for_row(std::string text);

/// Any thread. A `handler` is one of those that it was constructed with.
class MessageShapes {
public:
    explicit MessageShapes(std::span<const detail::ActorHandler> handlers);

    const std::string& of_message(const detail::ActorHandler& handler) const noexcept {
        return shapes_of(handler).message.text;
    }
    /// The shape "unknown" if of_message() is empty.
    const wire::Shape& parsed_message(const detail::ActorHandler& handler) const noexcept {
        return shapes_of(handler).parsed_message;
    }
    const std::string& of_reply(const detail::ActorHandler& handler) const noexcept {
        return shapes_of(handler).reply.text;
    }
    // `written` is the shape in a row; an empty one fits. Error: mismatch, with the field in its advice.
    result<void> check_message(const detail::ActorHandler& handler, const std::string& written) const;
    result<void> check_reply(const detail::ActorHandler& handler, const std::string& written) const;
    // The same with the error of wire::check_fit, whose subject is the field.
    result<void> fit_of_message(const detail::ActorHandler& handler, const std::string& other) const;
    result<void> fit_of_reply(const detail::ActorHandler& handler, const std::string& other) const;

private:
    struct Reader {
        std::string text;
        mutable std::map<std::string, result<void>> verdicts{}; ///< by the written shape; under mutex_
    };
    struct OfHandler {
        Reader message;
        Reader reply;
        wire::Shape parsed_message{};
    };

    const OfHandler& shapes_of(const detail::ActorHandler& handler) const noexcept {
        return shapes_[static_cast<std::size_t>(&handler - handlers_.data())];
    }
    result<void> check(const Reader& reader, const std::string& written, std::string_view root) const;

    const std::span<const detail::ActorHandler> handlers_;
    std::vector<OfHandler> shapes_;
    mutable std::mutex mutex_;
};

} // namespace muster::sharding
