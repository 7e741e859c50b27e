# SPDX-License-Identifier: Apache-2.0
# libFuzzer targets: meson setup -Dfuzz=true with CXX=clang++; run one as `fuzz_frame CORPUS_DIRECTORY`. The libraries of this build
# are instrumented by src/meson.build.
fuzz_args = ['-fsanitize=fuzzer'] + layer_sanitizers
foreach name : ['fuzz_frame', 'fuzz_archive', 'fuzz_core']
  executable(name, files(name + '.cpp', name == 'fuzz_core' ? 'core_script.cpp' : 'check.cpp'), cpp_args: fuzz_args,
    link_args: fuzz_args, dependencies: [muster_wire, fmt])
endforeach
executable('fuzz_link', files('fuzz_link.cpp', 'link_script.cpp'), cpp_args: fuzz_args, link_args: fuzz_args,
  dependencies: [muster_transport, fmt])
executable('fuzz_tls', files('fuzz_tls.cpp', 'tls_script.cpp', '../support/authority.cpp'), cpp_args: fuzz_args,
  link_args: fuzz_args, dependencies: [muster_tls, openssl, fmt])
executable('fuzz_http', files('fuzz_http.cpp'), cpp_args: fuzz_args, link_args: fuzz_args, dependencies: [muster_management, fmt])
executable('fuzz_toml', files('fuzz_toml.cpp'), cpp_args: fuzz_args, link_args: fuzz_args,
  dependencies: [muster_config, fmt])
# Writes what they start with.
executable('fuzz_seeds', files('seeds.cpp', 'check.cpp', 'core_script.cpp', 'link_script.cpp', 'tls_script.cpp',
    '../support/authority.cpp'),
  dependencies: [muster_transport, muster_wire, openssl, fmt, boost_json])
