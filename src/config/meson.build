# SPDX-License-Identifier: Apache-2.0
# Configuration from flags, environment and file, a library of its own. The muster CLI shares the parts that need no node.
muster_config_text_lib = static_library('muster_config_text', files('manual.cpp', 'values.cpp'),
  include_directories: includes, cpp_args: layer_args + fuzzed_args, dependencies: [pch['tools'], muster_base], pic: true, override_options: tool_options)
muster_config_text = declare_dependency(link_with: muster_config_text_lib, dependencies: muster_base)
dl = cpp.find_library('dl', required: false) # a part of libc since glibc 2.34
muster_config_lib = static_library('muster_config',
  files('chosen_host.cpp', 'cluster_settings.cpp', 'command_line.cpp', 'config_file.cpp', 'credential_reloader.cpp', 'discovery_settings.cpp',
        'effective_settings.cpp', 'entity_store_settings.cpp', 'flag_names.cpp', 'given.cpp', 'help.cpp', 'load.cpp',
        'log_output.cpp', 'mistyped_values.cpp', 'resolve.cpp', 'retired_settings.cpp', 'security_settings.cpp', 'service.cpp', 'service_reload.cpp', 'setting.cpp',
        'signal_thread.cpp', 'start_checks.cpp', 'store_settings.cpp', 'transport_settings.cpp', 'exit_watchdog.cpp', 'interim_management.cpp', 'run_service.cpp',
        'systemd_notifier.cpp', 'peer_routes.cpp'),
  include_directories: includes, cpp_args: layer_args + fuzzed_args + additions_args, pic: true, override_options: tool_options,
  dependencies: [pch['tools'], muster_config_text, muster_management, muster_platform, muster_runtime, toml])
muster_config = declare_dependency(link_with: muster_config_lib,
  dependencies: [muster_config_text, muster_management, muster_platform, muster_runtime, toml, dl])
