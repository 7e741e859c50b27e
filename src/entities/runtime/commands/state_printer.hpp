// SPDX-License-Identifier: Apache-2.0
#pragma once
/// StatePrinter: the bytes of a state as the JSON of `muster entity show`.
#include "entities/runtime/common/actor_context.hpp"
#include "entities/runtime/common/actor_loop.hpp"
#include "entities/runtime/store_access/shape_registry.hpp"

namespace muster::sharding {

/// Both are empty without a state, or if its type has no show_state_as_json.
struct StateJson {
    std::string text{}; ///< valid and compact
    std::string error{};
};

/// It may outlive the type.
class StatePrinter {
public:
    /// `loop` is that of the key.
    StatePrinter(const ActorContext& context, ActorLoop& loop)
        : node_(context.node), loop_(loop.shared_from_this()), type_(&context.type),
          as_json_(context.type.state_as_json), shape_(context.shapes->own_shape()) {}

    /// On the node's loop, as is `done`. If the type stops meanwhile, `done` is destroyed instead.
    /// Without `is_checked` the state may have an incompatible shape.
    void print(std::optional<std::string> state, bool is_checked, UniqueFunction<void(StateJson)> done) const;

private:
    NodeInternals node_;
    std::shared_ptr<ActorLoop> loop_;
    const detail::ActorType* type_; ///< valid inside ActorLoop::call()
    decltype(detail::ActorType::state_as_json) as_json_;
    wire::Shape shape_;
};

} // namespace muster::sharding
