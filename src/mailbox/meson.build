# SPDX-License-Identifier: Apache-2.0
muster_mailbox_lib = static_library('muster_mailbox',
  files('backlog_monitor.cpp', 'backlog_table.cpp', 'executor_runner.cpp', 'inbox.cpp', 'lane_holds.cpp', 'letters.cpp', 'mailbox.cpp',
        'passing_asks.cpp', 'queue_pace.cpp'),
  include_directories: includes, cpp_args: layer_args, dependencies: [pch['layers'], muster_transport], pic: true, override_options: layer_options)
muster_mailbox = declare_dependency(link_with: muster_mailbox_lib, include_directories: includes, dependencies: [muster_transport])
