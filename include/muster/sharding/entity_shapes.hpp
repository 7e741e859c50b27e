// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Checks for a test or a CI job: whether this build of an entity reads what is stored (serialization.md,
/// Check a release before it rolls out). They need no node.
#include <muster/sharding/actors.hpp>

namespace muster {

namespace detail {

/// It has only the handlers' manifests and shapes, the state's shape, and whether there is a hook.
struct ShapesOfType {
    std::span<const ActorHandler> handlers{};
    std::string (*state_shape)() = nullptr;
    bool has_hook = false;
};

template <class Self, class Message>
constexpr ActorHandler shapes_of_handler() noexcept {
    const ActorHandler whole = HandlerOf<Self, Message>::describe();
    return {
        .manifest = whole.manifest, .message_shape = whole.message_shape, .reply_shape = whole.reply_shape};
}

template <class Self, class... Messages>
ShapesOfType shapes_of_type(MessageList<Messages...> /*messages*/) {
    static constexpr std::array<ActorHandler, sizeof...(Messages)> handlers{
        shapes_of_handler<Self, Messages>()...};
    constexpr bool has_hook = requires { &Self::on_unreadable_state; };
    ShapesOfType type{.handlers = handlers, .has_hook = has_hook};
    if constexpr (!LacksState<Self>)
        type.state_shape = &wire::detail::shape_of<std::remove_cv_t<decltype(Self::state)>>;
    return type;
}

std::string shapes_as_json(const ShapesOfType& type);
result<void> check_against_file(const ShapesOfType& type, const std::string& path);
result<void> check_against_store(const ShapesOfType& type, EntityStore& store, const StoreScope& scope);

} // namespace detail

/// The shapes of this build's state, messages and kept replies. Save them with a release, and check the next
/// one against that file.
template <class Self>
std::string entity_shapes_json() {
    return detail::shapes_as_json(detail::shapes_of_type<Self>(typename Self::MessageList{}));
}

/// Succeeds if a host of this build would take shards where the states have the shapes in the file, and if
/// its messages and replies fit those with the same manifest there. The file holds what entity_shapes_json()
/// has returned, or what `muster entity shapes TYPE --json` has printed.
///
/// Errors: mismatch, which names the field; malformed or io for the file.
template <class Self>
result<void> check_entity_shapes(const std::string& path) {
    return detail::check_against_file(detail::shapes_of_type<Self>(typename Self::MessageList{}), path);
}

/// Succeeds if a host of this build would take shards on that database. It changes no row, and does not check
/// messages. It blocks, so do not call it on a node's loop or on a worker.
///
/// Errors: mismatch, which names the field; not_found if the database knows no shape for `scope`, as after a
/// misspelt name; those of the store.
template <class Self>
result<void> check_entity_shapes(EntityStore& store, const StoreScope& scope) {
    return detail::check_against_store(detail::shapes_of_type<Self>(typename Self::MessageList{}), store,
                                       scope);
}

} // namespace muster
