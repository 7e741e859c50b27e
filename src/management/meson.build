# SPDX-License-Identifier: Apache-2.0
# HTTP management, a library of its own.
subdir('status_page')
muster_management_sources = [status_page] + files('activity_route.cpp',
        'access.cpp', 'cluster_json.cpp', 'cluster_routes.cpp', 'codec.cpp', 'event_stream.cpp', 'http_server.cpp', 'metric_names.cpp',
        'metric_table.cpp', 'metrics_text.cpp', 'node_routes.cpp', 'options.cpp', 'probes.cpp', 'router.cpp', 'schemas.cpp', 'server.cpp', 'target.cpp',
        'host_replies.cpp', 'key_routes.cpp', 'metadata_route.cpp', 'owner_route.cpp', 'retry_batch.cpp', 'shape_routes.cpp',
        'shard_routes.cpp', 'token_files.cpp', 'version_route.cpp', 'why_route.cpp', 'data_center_route.cpp', 'bootstrap_route.cpp',
        'problems.cpp', 'problems_route.cpp', 'socket_user.cpp')
# A unit's size must not divide the number of files (src/meson.build).
management_options = tool_options + (muster_management_sources.length() % unit_sources == 0 ? [larger_unit_size] : [])
muster_management_lib = static_library('muster_management', muster_management_sources,
  include_directories: includes, cpp_args: layer_args + fuzzed_args + additions_args, dependencies: [pch['tools'], muster_node, boost_json, fmt], pic: true, override_options: management_options)
muster_management = declare_dependency(link_with: muster_management_lib, include_directories: includes,
  dependencies: [muster_node, boost_json, fmt])
