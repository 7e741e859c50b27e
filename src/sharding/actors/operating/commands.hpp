// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An operator's stop and erase (operations/inspecting-entities.md). Each replies with JSON.
#include "sharding/actors/cell/cell.hpp"

namespace muster::sharding {

void stop_entity(Cell& cell, Responder asker);
void erase_entity(Cell& cell, Responder asker);

} // namespace muster::sharding
