# SPDX-License-Identifier: Apache-2.0
# Tests of topics: their directory and flow control as values, and whole nodes in the simulated world.
test('topics', executable('muster-topic-tests',
    files('directory_test.cpp', 'ended_callbacks_test.cpp', 'filter_matching_test.cpp', 'filters_test.cpp', 'held_topic_test.cpp',
      'topics_test.cpp', 'typed_topics_test.cpp', 'topic_flow_test.cpp', 'topic_shares_test.cpp', 'topic_catch_up_test.cpp',
      'unreachable_member_test.cpp', 'site_cut_test.cpp', 'topic_warnings_test.cpp', 'typed_handlers_test.cpp'),
    objects: world_objects, cpp_args: test_args, override_options: test_units,
    dependencies: [node_world, muster_runtime, gmock, threads, gtest]),
  protocol: 'gtest', suite: 'topics')
