// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Moved: this path keeps working in every release.
#include <muster/cluster/compat/gossip_pdu.hpp>   // IWYU pragma: export
#include <muster/cluster/protocol/gossip_pdu.hpp> // IWYU pragma: export
