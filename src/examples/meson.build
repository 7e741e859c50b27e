# SPDX-License-Identifier: Apache-2.0
# How users test their applications: each is run as a test of its own, and one by tests/consumer against an installed muster.
example_gtest = dependency('gtest_main', version: '>= 1.12')
foreach example : ['chat_test', 'primary_test', 'registry_test', 'singleton_test']
  test('example-' + example.split('_')[0], executable(example, files(example + '.cpp'), cpp_args: layer_args,
    dependencies: [muster_sharding, muster_sim_world, example_gtest, threads]), protocol: 'gtest', timeout: 120)
endforeach

# The programs of somebody's first hour, and their test with real processes. It looks for them beside itself.
programs = []
foreach program : ['chat.cpp', 'own_loop.cpp', 'registry.cpp', 'shards.cpp']
  programs += executable(program.split('.')[0], files('programs' / program), cpp_args: layer_args,
    dependencies: [muster_sharding, muster_runtime, threads])
endforeach
if toml.found()
  executable('embedded', files('programs/embedded.cpp'), cpp_args: layer_args, dependencies: [muster_config, threads])
  executable('greeter', files('programs/greeter.cpp'), cpp_args: layer_args, dependencies: [muster_config, threads])
  # The programs that the manual quotes. The stages readme and manual build and run them with its commands.
  foreach program : ['hello/hello.cpp', 'porting/carrier.cpp', 'porting/daemons.cpp', 'programs/echo.cpp', 'quota/quota.cpp']
    executable(program.split('/')[1].split('.')[0], files(program), cpp_args: layer_args, dependencies: [muster_config, threads])
  endforeach
  if with_store
    executable('teller', files('teller/teller.cpp'), cpp_args: layer_args,
      dependencies: [muster_config, muster_sharding, muster_store, threads])
  endif
endif
test('example-teller', executable('teller_test', files('teller/test.cpp'), cpp_args: layer_args,
  dependencies: [muster_sharding, muster_sim_world, example_gtest, threads]), protocol: 'gtest', timeout: 120)
test('example-programs', executable('programs_test', files('programs/partition_test.cpp', 'programs/programs_test.cpp'),
    cpp_args: layer_args, dependencies: [muster_sim_world, example_gtest, threads]),
  protocol: 'gtest', timeout: 120, depends: programs, is_parallel: false)
