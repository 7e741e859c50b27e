# SPDX-License-Identifier: Apache-2.0
# The demo can run the game, so it does not depend on -Dexamples.
executable('game', files('game.cpp'), cpp_args: layer_args, dependencies: [pch['tools'], muster_config, muster_sharding, muster_store, threads],
  build_by_default: get_option('examples') or get_option('tests'))
