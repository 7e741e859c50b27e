// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The header for programs that run a node: make_runtime, ClusterRemoteAdapter, events, settings. To tell
/// values of your own types include muster/node/typed.hpp, too. muster/node/remote_adapter.hpp with
/// muster/runtime.hpp compiles faster, because it leaves out Boost.Serialization.
#include <muster/language.hpp> // first

#include <muster/cluster/compat/gossip_pdu.hpp>
#include <muster/cluster/protocol/settings.hpp>
#include <muster/node/as_error_code.hpp>
#include <muster/node/daemon.hpp>
#include <muster/node/discovery.hpp>
#include <muster/node/event_bus.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/runtime.hpp>
#include <muster/tls/credentials.hpp>
#include <muster/transport/recording_sink.hpp>
#include <muster/version.hpp>
#include <muster/wire/codec.hpp>
