# SPDX-License-Identifier: Apache-2.0
# Short histories of supervised nodes. These sources include only installed headers, so they also build against a release.
history_kwargs = {'cpp_args': test_args, 'override_options': test_units}
history_player = declare_dependency(dependencies: [muster_sim_world, muster_runtime, threads],
  link_with: static_library('history-player',
    files('families.cpp', 'history.cpp', 'journal.cpp', 'membership_watch.cpp', 'player.cpp', 'process_supervisor.cpp',
          'stored_counters.cpp'),
    build_by_default: false, dependencies: [muster_sim_world, plain_gtest, pch['tests'], threads], kwargs: history_kwargs))
executable('muster-histories', files('batch.cpp', 'enumeration.cpp', 'main.cpp'),
  objects: world_objects, dependencies: [history_player, plain_gtest, pch['tests']], kwargs: history_kwargs)
test('sim-histories', executable('muster-history-tests',
    files('disk_faults_test.cpp', 'known_histories_test.cpp', 'notes_test.cpp', 'one_cluster_test.cpp', 'second_cluster_test.cpp',
          'sites_test.cpp'),
    objects: world_objects, dependencies: [history_player, gtest], kwargs: history_kwargs),
  protocol: 'gtest', suite: 'long')
