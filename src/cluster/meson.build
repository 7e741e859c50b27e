# SPDX-License-Identifier: Apache-2.0
# The rooms of the protocol, each above those before it (architecture.md, Rooms of cluster; tests/checks/include_layers.py holds the order).
cluster_state_sources = files(
  'state/app_version.cpp',
  'state/changes.cpp',
  'state/events.cpp',
  'state/gossip.cpp',
  'state/gossip_check.cpp',
  'state/gossip_delta.cpp',
  'state/gossip_limits.cpp',
  'state/member.cpp',
  'state/membership.cpp',
  'state/questions.cpp',
  'state/reachability.cpp',
  'state/vector_clock.cpp',
)
cluster_protocol_sources = files(
  'protocol/config_compat.cpp',
  'protocol/effects.cpp',
  'protocol/messages.cpp',
  'protocol/random.cpp',
  'protocol/settings.cpp',
)
cluster_failure_sources = files(
  'failure/beat_detector.cpp',
  'failure/cross_dc_heartbeats.cpp',
  'failure/heartbeat_monitor.cpp',
  'failure/heartbeat_receivers.cpp',
  'failure/heartbeat_ring.cpp',
  'failure/local_health.cpp',
  'failure/monitor_graph.cpp',
  'failure/mutual_heartbeats.cpp',
  'failure/phi_accrual.cpp',
  'failure/silence_check.cpp',
)
# What a decision needs, apart from when it is taken.
cluster_sbr_decision_sources = files(
  'sbr/blame.cpp',
  'sbr/failover.cpp',
  'sbr/model.cpp',
  'sbr/record.cpp',
  'sbr/strategy.cpp',
)
cluster_sbr_sources = cluster_sbr_decision_sources + files(
  'sbr/lease.cpp',
  'sbr/provider.cpp',
  'sbr/runtime.cpp',
  'sbr/runtime_lease.cpp',
  'sbr/settings.cpp',
)
cluster_core_sources = files(
  'core/admission.cpp',
  'core/core.cpp',
  'core/core_state.cpp',
  'core/eager_gossip.cpp',
  'core/evidence.cpp',
  'core/evidence_doubt.cpp',
  'core/failure_reports.cpp',
  'core/gossip_exchange.cpp',
  'core/gossip_sender.cpp',
  'core/gossip_size.cpp',
  'core/gossip_targets.cpp',
  'core/held_state.cpp',
  'core/joining.cpp',
  'core/join_process.cpp',
  'core/join_proof.cpp',
  'core/known_versions.cpp',
  'core/leader_links.cpp',
  'core/leadership.cpp',
  'core/leaving.cpp',
  'core/peer_books.cpp',
  'core/peer_links.cpp',
  'core/prober.cpp',
  'core/quarantine.cpp',
  'core/reaper.cpp',
  'core/report.cpp',
  'core/settling.cpp',
  'core/tombstone_clock.cpp',
  'core/tombstones.cpp',
  'core/wiring_commands.cpp',
  'core/wiring_eager.cpp',
  'core/wiring_exchange.cpp',
  'core/wiring_failure.cpp',
  'core/wiring_joining.cpp',
  'core/wiring_leader.cpp',
  'core/wiring_leaving.cpp',
)
cluster_compat_sources = files(
  'compat/gossip_pdu.cpp',
  'compat/heartbeat_sender.cpp',
  'compat/leader.cpp',
  'compat/membership.cpp',
  'compat/multi_dc.cpp',
)
muster_cluster_lib = static_library('muster_cluster',
  cluster_state_sources, cluster_protocol_sources, cluster_failure_sources, cluster_sbr_sources, cluster_core_sources,
  cluster_compat_sources,
  include_directories: includes, cpp_args: layer_args, dependencies: [muster_base, boost_json], pic: true, override_options: layer_options)
muster_cluster = declare_dependency(link_with: muster_cluster_lib, include_directories: includes, dependencies: [muster_base, boost_json])
