# SPDX-License-Identifier: Apache-2.0
# CAF 0.17 over muster. Built on request, and by the stage `caf` of tests/run.
caf_core = cpp.find_library('caf_core', required: false)
# Later versions of CAF have another interface.
has_caf = caf_core.found() and cpp.get_define('CAF_VERSION', prefix: '''
#if __has_include(<caf/config.hpp>)
#include <caf/config.hpp>
#endif
''').startswith('17')
if has_caf
  caf_bridge_lib = static_library('caf_bridge',
    files('bridge.cpp', 'flow_control.cpp', 'local_actors.cpp', 'protocol.cpp', 'proxy.cpp', 'receiver.cpp', 'remote_actors.cpp'),
    cpp_args: layer_args, dependencies: [muster_node, caf_core, threads], override_options: tool_options,
    build_by_default: false)
  caf_bridge = declare_dependency(link_with: caf_bridge_lib, compile_args: layer_args,
    include_directories: include_directories('.'), dependencies: [muster_node, muster_runtime, caf_core, threads])
  executable('calculator', files('calculator.cpp'), dependencies: caf_bridge, build_by_default: get_option('examples'))
  if get_option('tests')
    executable('bridge_test', files('bridge_test.cpp'), build_by_default: false,
      dependencies: [caf_bridge, muster_sim, dependency('gtest_main', version: '>= 1.12')])
  endif
endif
