# SPDX-License-Identifier: Apache-2.0
# The parts of muster and muster-sim that are values. The programs themselves are tested by tests/processes.
tools_tests = executable('muster-tools-tests',
  files('sim_options_test.cpp', 'views_test.cpp',
        'shape_command_test.cpp', '../../src/tools/muster/shape_command.cpp',
        'shards_view_test.cpp', '../../src/tools/muster/shards_view.cpp',
        'entity_command_test.cpp', '../../src/tools/muster/entity_command.cpp',
        'entity_view_test.cpp', '../../src/tools/muster/entity_view.cpp',
        'status_problems_test.cpp', '../../src/tools/muster/status_problems.cpp', '../../src/management/problems.cpp',
        '../../src/tools/manual.cpp', '../../src/tools/muster/answers.cpp',
        '../../src/tools/muster/client.cpp', '../../src/tools/muster/options.cpp', '../../src/tools/muster/table.cpp',
        '../../src/tools/muster/views.cpp', '../../src/tools/muster/waiting.cpp',
        '../simulation/tool/options.cpp'),
  cpp_args: test_args, override_options: test_units, dependencies: [muster_config_text, muster_platform, boost_json, cli11, instrumented_gtest, gmock, threads])
test('tools', tools_tests, protocol: 'gtest')
