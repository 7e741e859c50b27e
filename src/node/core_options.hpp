// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a node's configuration and transport mean for its protocol core.
#include "cluster/core/core.hpp"
#include <memory>
#include <muster/node/daemon.hpp>
#include <muster/transport/transport.hpp>

namespace muster {

/// `config` is valid, and its dependent settings are resolved.
CoreOptions core_options(const DaemonConfig& config, const ClusterTransport& transport,
                         std::shared_ptr<NoteKeeper> notes);

} // namespace muster
