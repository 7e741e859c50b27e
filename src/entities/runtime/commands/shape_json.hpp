// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The shapes of one type as JSON: what `muster entity shapes` lists, and what a file of saved shapes holds
/// (operations/entity-store.md).
#include "entities/runtime/store_access/shape_record.hpp"
#include <boost/json/object.hpp>
#include <muster/sharding/actor/base.hpp>

namespace muster::sharding {

/// `own` is the state's shape in the program of `handlers`, or empty. Without `page` no rows are counted.
boost::json::object describe_shapes(const ShapeRecord& record, const StateShapePage* page,
                                    const std::string& own, std::span<const detail::ActorHandler> handlers);

struct SavedShapes {
    struct OfMessage {
        std::string manifest;
        std::string message; ///< empty if it is not known, as is the next one
        std::string reply;
    };

    ShapeRecord record; ///< with the shape of the program that has described them, unless that is refused
    /// That shape has a row here, since the program may write one at any time. So has each one that was not
    /// counted.
    StateShapePage rows;
    std::vector<OfMessage> messages;
};
/// Error: malformed.
result<SavedShapes> parse_saved_shapes(std::string_view json);

} // namespace muster::sharding
