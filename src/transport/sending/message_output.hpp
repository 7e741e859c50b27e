// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Moves queued membership messages into a send.
#include "transport/common/context.hpp"
#include "transport/common/send_batch.hpp"
#include "transport/link/message_queue.hpp"

namespace muster::transport {

/// Returns how many it added. Drops and counts those that have expired, are for another incarnation, or need
/// a feature that `peer` lacks.
std::size_t collect_messages(Context& context, MessageQueue& messages, const UniqueAddress& peer,
                             const wire::Agreement& agreement, SendBatch& batch);

} // namespace muster::transport
