# SPDX-License-Identifier: Apache-2.0
# The demo runs the bank, so it does not depend on -Dexamples. The library itself does not need SQLite.
sqlite = dependency('sqlite3', version: '>= 3.24', required: false)
if sqlite.found()
  bank_sources = files('branch.cpp', 'ledger.cpp', 'main.cpp', 'teller.cpp')
  bank_exe = executable('bank', bank_sources, cpp_args: layer_args,
    dependencies: [muster_sharding, muster_runtime, sqlite, threads], override_options: tool_options,
    build_by_default: get_option('examples') or get_option('tests'))
endif
