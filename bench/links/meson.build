# SPDX-License-Identifier: Apache-2.0
# The programs of the benchmark `links`. Each has one source, so that bench/run can also build it against an installation.
executable('delay_line', files('delay_line.cpp'), dependencies: [fmt])
executable('tcp_end', files('tcp_end.cpp'), dependencies: [fmt, openssl, threads])
executable('muster_end', files('muster_end.cpp'), cpp_args: layer_args, dependencies: [muster_config, muster_sharding, fmt, threads])
