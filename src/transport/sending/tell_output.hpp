// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How queued tells get onto one connection.
#include "transport/common/send_batch.hpp"
#include <muster/time.hpp>

namespace muster::transport {

/// Runtime's thread.
class TellOutput {
public:
    virtual ~TellOutput() = default;
    /// Adds what may be sent now. Returns how many tells it took from the queues.
    virtual std::size_t collect(SendBatch& batch) = 0;
    /// The send of that batch is over.
    virtual void written(bool succeeded) = 0;
    /// False if collect() has more. Otherwise a new tell that can be sent wakes the writer.
    virtual bool sleep() = 0;
    /// Until when a Goodbye has to wait for tells. Empty: it need not.
    virtual std::optional<Instant> flush_deadline(wire::GoodbyeReason reason) = 0;
    /// The connection is over.
    virtual void detach() = 0;
};

} // namespace muster::transport
