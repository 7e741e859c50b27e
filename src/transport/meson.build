# SPDX-License-Identifier: Apache-2.0
muster_transport_sources = files(
  'link/assembly.cpp', 'link/claims.cpp', 'link/defined_texts.cpp', 'link/dialling.cpp', 'link/frame_reader.cpp',
  'link/handshake.cpp', 'link/intern_table.cpp', 'link/link.cpp', 'link/link_end.cpp', 'link/link_ending.cpp',
  'link/link_handshake.cpp', 'link/link_tells.cpp', 'link/message_queue.cpp', 'link/pair.cpp', 'link/speaker.cpp',
  'link/tell_reader.cpp',
  'common/claim_bounds.cpp', 'common/context.cpp', 'common/counters.cpp', 'common/guard.cpp',
  'common/loop_interner.cpp', 'common/reporter.cpp',
  'sending/association_teller.cpp', 'sending/gathering.cpp', 'sending/large_queue.cpp', 'sending/large_tells.cpp',
  'sending/outbox.cpp', 'sending/outbox_interning.cpp',
  'receiving/tell_delivery.cpp',
  'connecting/acceptor.cpp', 'connecting/claim_check.cpp', 'connecting/greeting.cpp', 'connecting/live_link.cpp',
  'connecting/same_host.cpp',
  'association/association.cpp', 'association/association_link.cpp', 'association/association_run.cpp',
  'association/association_self.cpp', 'association/association_table.cpp', 'association/message_routes.cpp',
  'hub.cpp', 'inprocess.cpp', 'recording_sink.cpp', 'tcp.cpp', 'transport.cpp')
muster_transport_lib = static_library('muster_transport', muster_transport_sources,
  include_directories: includes, cpp_args: layer_args, dependencies: [muster_wire, muster_net, muster_tls], pic: true, override_options: layer_options)
muster_transport = declare_dependency(link_with: muster_transport_lib, include_directories: includes, dependencies: [muster_wire, muster_net, muster_tls])
