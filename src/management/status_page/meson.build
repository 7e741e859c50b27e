# SPDX-License-Identifier: Apache-2.0
status_page = custom_target('status_page',
  input: ['page.html', 'page.css', 'api.js', 'model.js', 'view.js', 'page.js'],
  output: 'status_page_text.cpp',
  command: [find_program('embed.py'), '@OUTPUT@', '@INPUT@'],
  depend_files: files('embed.py'))
