# SPDX-License-Identifier: Apache-2.0
# find_package(muster CONFIG): it finds everything from where it lies itself, so the installed tree may be moved.
cmake_dir = get_option('libdir') / 'cmake' / 'muster'
up = []
foreach step : cmake_dir.split('/')
  up += '..'
endforeach
# Of libmuster.a. What meson fetched is a part of it.
static_needs = ['boost_json', 'boost_container', 'ssl', 'crypto']
foreach library, found : {'fmt': fmt, 'uring': uring_dep}
  if found.type_name() != 'internal'
    static_needs += library
  endif
endforeach
cmake_values = configuration_data({
  'VERSION': meson.project_version(),
  'BOOST': '@0@.@1@'.format(boost_version[0], boost_version[1]),
  'LIBDIR': get_option('libdir'),
  'INCLUDEDIR': get_option('includedir'),
  'UP': '/'.join(up),
  'PLATFORM_STATIC_NEEDS': cares.found() ? 'cares resolv' : '',
  'TOML': toml.found() and cpp.get_define('TOML_HEADER_ONLY', dependencies: toml) == '0' ? 'tomlplusplus' : '',
  'WITH_CONFIG': toml.found() ? 'TRUE' : 'FALSE',
  'WITH_SIM': with_additions ? 'TRUE' : 'FALSE',
  'WITH_STORE': with_store ? 'TRUE' : 'FALSE',
  'STATIC_NEEDS': ' '.join(static_needs),
})
foreach file : ['musterConfig.cmake.in', 'musterConfigVersion.cmake.in']
  configure_file(input: file, output: '@BASENAME@', configuration: cmake_values, install_dir: cmake_dir)
endforeach
