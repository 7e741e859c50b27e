# SPDX-License-Identifier: Apache-2.0
# HTTP management, a library of its own. /metrics explains each metric with the words of metrics.md.
metric_table = custom_target('metric_table',
  input: '../doc/reference/metrics.md',
  output: 'metric_table.cpp',
  command: [find_program('embed_metrics.py'), '@OUTPUT@', '@INPUT@'],
  depend_files: files('embed_metrics.py'))
subdir('status_page')
muster_management_sources = [metric_table, status_page] + files('activity_route.cpp',
        'access.cpp', 'cluster_json.cpp', 'cluster_routes.cpp', 'codec.cpp', 'event_stream.cpp', 'http_server.cpp', 'metric_names.cpp',
        'metrics_text.cpp', 'node_routes.cpp', 'options.cpp', 'probes.cpp', 'router.cpp', 'schemas.cpp', 'server.cpp', 'target.cpp',
        'host_replies.cpp', 'key_routes.cpp', 'metadata_route.cpp', 'owner_route.cpp', 'retry_batch.cpp', 'shape_routes.cpp',
        'shard_routes.cpp', 'token_files.cpp', 'version_route.cpp', 'why_route.cpp', 'data_center_route.cpp', 'bootstrap_route.cpp',
        'problems.cpp', 'problems_route.cpp')
# A unit's size must not divide the number of files (src/meson.build).
management_options = tool_options + (muster_management_sources.length() % unit_sources == 0 ? [larger_unit_size] : [])
muster_management_lib = static_library('muster_management', muster_management_sources,
  include_directories: includes, cpp_args: layer_args + fuzzed_args, dependencies: [pch['tools'], muster_node, boost_json, fmt], pic: true, override_options: management_options)
muster_management = declare_dependency(link_with: muster_management_lib, include_directories: includes,
  dependencies: [muster_node, boost_json, fmt])
