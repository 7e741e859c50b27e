# SPDX-License-Identifier: Apache-2.0
# The machine's limit and other libraries under the same workload, for bench/run. A library that is not
# installed has no peer: bench/run says so.
executable('peer_limit', files('limit.cpp'), dependencies: [fmt, threads])
executable('peer_ideal', files('ideal.cpp'), dependencies: [fmt, threads])
executable('peer_asio_batched', files('asio_batched.cpp'), dependencies: [boost, fmt, threads])
executable('peer_tls_limit', files('tls_limit.cpp'), dependencies: [openssl, fmt, threads])
zeromq = dependency('libzmq', required: false)
if zeromq.found()
  executable('peer_zeromq', files('zeromq.cpp'), dependencies: [zeromq, fmt, threads])
endif
caf_io = cpp.find_library('caf_io', required: false)
if get_variable('has_caf', false) and caf_io.found()
  # Its headers warn.
  executable('peer_caf', files('caf.cpp'), override_options: ['warning_level=0'],
    dependencies: [caf_core, caf_io, fmt, threads])
  executable('peer_caf_patterns', files('caf_patterns.cpp'), override_options: ['warning_level=0'],
    dependencies: [caf_core, caf_io, fmt, threads])
  executable('peer_caf_actors', files('caf_actors.cpp'), override_options: ['warning_level=0'],
    dependencies: [caf_bridge, caf_io, fmt, threads])
endif
erlc = find_program('erlc', required: false)
if erlc.found()
  custom_target('peer_erlang', input: ['erlang_actors.erl', 'erlang_patterns.erl', 'erlang_port.erl'],
    output: ['erlang_actors.beam', 'erlang_patterns.beam', 'erlang_port.beam'],
    build_by_default: true, command: [erlc, '-o', '@OUTDIR@', '@INPUT@'])
endif
go = find_program('go', required: false)
go_path = '/usr/share/gocode'
if go.found() and import('fs').is_dir(go_path / 'src/github.com/hashicorp/memberlist')
  custom_target('peer_memberlist', input: ['memberlist.go', 'memberlist_broadcasts.go', 'memberlist_updates.go'],
    output: 'peer_memberlist', build_by_default: true,
    env: {'GO111MODULE': 'off', 'GOPATH': go_path, 'GOCACHE': meson.current_build_dir() / 'go-cache'},
    command: [go, 'build', '-trimpath', '-o', '@OUTPUT@', '@INPUT@'])
endif
