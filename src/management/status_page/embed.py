#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes the status page as a C++ source, with a Content-Security-Policy that allows its own style and script only.

    embed.py OUT PAGE.html STYLE.css SCRIPT.js...
"""
import base64
import hashlib
import pathlib
import sys

SOURCE = '''#include "management/status_page/status_page.hpp"

namespace muster::management {{

StatusPage status_page() noexcept {{
    return {{R"muster({html})muster", "{policy}"}};
}}

}} // namespace muster::management
'''


def read(name: str) -> str:
    return pathlib.Path(name).read_text(encoding='utf-8')


def hash_source(text: str) -> str:
    return f"'sha256-{base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()}'"


def main(out: str, page: str, style_file: str, *script_files: str) -> None:
    style = read(style_file)
    script = "'use strict';\n" + '\n'.join(read(name) for name in script_files)
    html = read(page).replace('@STYLE@', style).replace('@SCRIPT@', script)
    if html.lower().count('</script') != 1 or html.lower().count('</style') != 1 or ')muster"' in html:
        sys.exit('embed.py: a script or style would end its own element or the C++ literal')
    policy = (f"default-src 'none'; script-src {hash_source(script)}; style-src {hash_source(style)}; "
              "connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
    pathlib.Path(out).write_text(SOURCE.format(html=html, policy=policy), encoding='utf-8')


if __name__ == '__main__':
    main(*sys.argv[1:])
