// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Every name of the Rust crate atomr-cluster, in namespace muster, and make_runtime to run them.
/// porting.md has programs, and the differences from the crate.
#include <muster/language.hpp> // first

#include <muster/address.hpp>
#include <muster/cluster/compat/gossip_pdu.hpp>
#include <muster/cluster/compat/leader.hpp>
#include <muster/cluster/compat/membership.hpp>
#include <muster/cluster/compat/multi_dc.hpp>
#include <muster/cluster/failure/heartbeat_sender.hpp>
#include <muster/cluster/failure/heartbeat_state.hpp>
#include <muster/cluster/failure/phi_accrual.hpp>
#include <muster/cluster/protocol/gossip_pdu.hpp>
#include <muster/cluster/sbr/provider.hpp>
#include <muster/cluster/sbr/runtime.hpp>
#include <muster/cluster/sbr/strategy.hpp>
#include <muster/cluster/state/events.hpp>
#include <muster/cluster/state/gossip.hpp>
#include <muster/cluster/state/member.hpp>
#include <muster/cluster/state/membership.hpp>
#include <muster/cluster/state/reachability.hpp>
#include <muster/cluster/state/vector_clock.hpp>
#include <muster/node/daemon.hpp>
#include <muster/node/event_bus.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/runtime.hpp>
#include <muster/transport/gossip_adapter.hpp>
#include <muster/transport/inprocess.hpp>
#include <muster/transport/recording_sink.hpp>
#include <muster/transport/tcp.hpp>
#include <muster/transport/transport.hpp>
#include <muster/wire/frame.hpp>
