# SPDX-License-Identifier: Apache-2.0
# Other libraries under the same workload, for bench/run. A library that is not installed has no peer: bench/run says so.
executable('peer_openssl', files('openssl.cpp'), dependencies: [openssl, fmt])
zeromq = dependency('libzmq', required: false)
if zeromq.found()
  executable('peer_zeromq', files('zeromq.cpp'), dependencies: [zeromq, boost, fmt, threads])
endif
go = find_program('go', required: false)
go_path = '/usr/share/gocode'
if go.found() and import('fs').is_dir(go_path / 'src/github.com/hashicorp/memberlist')
  custom_target('peer_memberlist', input: ['memberlist.go', 'memberlist_broadcasts.go', 'memberlist_updates.go'],
    output: 'peer_memberlist', build_by_default: true,
    env: {'GO111MODULE': 'off', 'GOPATH': go_path, 'GOCACHE': meson.current_build_dir() / 'go-cache'},
    command: [go, 'build', '-trimpath', '-o', '@OUTPUT@', '@INPUT@'])
endif
