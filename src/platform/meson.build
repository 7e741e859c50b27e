# SPDX-License-Identifier: Apache-2.0
# Clients of Kubernetes and etcd, a library of its own.
muster_platform_lib = static_library('muster_platform',
  files('http/client.cpp', 'http/codec.cpp', 'http/tls_client.cpp', 'http/url.cpp',
        'kubernetes/access.cpp', 'kubernetes/api_client.cpp',
        'lease/etcd_client.cpp', 'lease/etcd_store.cpp', 'lease/kubernetes_store.cpp', 'lease/protocol.cpp', 'lease/store_lease.cpp',
        'support/blocking_loop.cpp', 'support/file_reader.cpp', 'support/json.cpp', 'support/text.cpp'),
  include_directories: includes, cpp_args: layer_args, dependencies: [muster_node, muster_tls, boost_json, fmt], pic: true,
  override_options: tool_options)
muster_platform = declare_dependency(link_with: muster_platform_lib, include_directories: includes,
  dependencies: [muster_node, muster_tls, boost_json, fmt])
