// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HeartbeatSender, which is also a part of HeartbeatMonitor.
#include <muster/cluster/failure/heartbeat_sender.hpp> // IWYU pragma: export
