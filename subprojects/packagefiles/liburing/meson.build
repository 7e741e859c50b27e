# liburing, for machines whose distribution has none or one older than 2.3.
project('liburing', 'c', version: '2.5', license: 'MIT', default_options: ['c_std=gnu99', 'warning_level=0'])

# Its own configure script writes config-host.h and the headers liburing/compat.h and liburing/io_uring_version.h.
# Without --use-libc the library expects its own replacements for malloc and memset, which are not built here.
run_command('./configure', '--use-libc', '--cc=' + meson.get_compiler('c').cmd_array()[-1], check: true)

uring_includes = include_directories('src/include', is_system: true)
uring_lib = static_library('uring',
  files('src/queue.c', 'src/register.c', 'src/setup.c', 'src/syscall.c', 'src/version.c'),
  c_args: ['-D_GNU_SOURCE', '-D_LARGEFILE_SOURCE', '-D_FILE_OFFSET_BITS=64', '-DLIBURING_INTERNAL',
           '-include', meson.current_source_dir() / 'config-host.h'],
  include_directories: uring_includes, pic: true)
uring = declare_dependency(link_with: uring_lib, include_directories: uring_includes)
