// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Checks for a test or a CI job: whether this build of an entity reads what is stored (persistence.md).
/// They need no node.
///
/// A shape holds a type's field types, units and nesting, and the names of its fields, enumerators and
/// alternatives. It is the same for g++ and clang. Beside the changes that persistence.md allows, these fit:
/// - Another width of an integer of 16 bits or more, with the same sign. A value that is too large then fails
///   to decode.
/// - Types with the same bytes and meaning: vector and list, map and unordered_map, optional and unique_ptr.
///
/// These edits look like allowed ones, so neither these checks nor a host notices them:
/// - A new meaning in the same type, such as a time_point of another clock.
/// - Inserting `long base_rate` before a last field `long rate`, while `rate` gets another type.
/// - A field, enumerator or alternative that gives its place to one of the same type with a new name. That
///   also happens when the last field is removed or rolled back, and another is appended later.
/// - Swapped values of one type that have no names: the elements of a pair or tuple, a map's key and value,
///   or alternatives that are instances of templates.
///
/// A shape does not show:
/// - Anything inside a class with a serialize(), or a type with a Serializer of its own.
/// - Enumerators below 0 or above 255, unless they are among the first 256 of an EnumOrder, and those of an
///   enum based on bool. Of several names for one value, only the first counts.
/// - More than the last 63 bytes of a name, or the field names of a struct that has a volatile field or a
///   std::tuple_size.
///
/// A host does not check the states of a plain Entity or of a shard, rows that were stored without a
/// shape (entity-store.md), or a shape of over 64 KiB or 128 levels.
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

/// The shapes of this build's state, messages and replies. Save them with a release, and check the next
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
