# SPDX-License-Identifier: Apache-2.0
# The timeline's page in a real browser. The sample makes the pages, the script looks at them (it needs chromium-headless-shell).
timeline_sample = executable('muster-timeline-sample', files('sample.cpp'),
  cpp_args: test_args + layer_sanitizers, dependencies: [pch['tools'], simulation, threads])
test('timeline-browser', find_program('run'), args: [timeline_sample.full_path()], depends: timeline_sample, suite: 'long')
