# SPDX-License-Identifier: Apache-2.0
executable('busy_peers', files('main.cpp', 'nodes.cpp', 'raw_sockets.cpp'), dependencies: [muster_dep, uring_dep, fmt, dl])
