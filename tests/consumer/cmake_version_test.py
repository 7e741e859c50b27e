#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Asks CMake which find_package requests a later release of muster satisfies."""
import pathlib
import subprocess
import sys
import tempfile

TEMPLATE = pathlib.Path(__file__).resolve().parents[2] / 'src/cmake/musterConfigVersion.cmake.in'
INSTALLED = '0.4.2'
ACCEPTED = ['', '0', '0.1', '0.1.0', '0.3', '0.4', '0.4.2', '0.4.2 EXACT', '0.1...0.4.2', '0.1...<1']
REFUSED = ['0.4.3', '0.5', '0.10', '1', '0.1 EXACT', '0.1...0.3', '0.1...<0.4.2', '0.5...1']


def is_found(request):
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / 'musterConfig.cmake').touch()
        (folder / 'musterConfigVersion.cmake').write_text(TEMPLATE.read_text().replace('@VERSION@', INSTALLED))
        (folder / 'find.cmake').write_text(f'find_package(muster {request} CONFIG QUIET PATHS {name} NO_DEFAULT_PATH)\n'
                                           'message(STATUS "found=${muster_FOUND}")\n')
        return 'found=1' in subprocess.check_output(['cmake', '-P', folder / 'find.cmake'], text=True)


def main():
    wrong = [request for request in ACCEPTED + REFUSED if is_found(request) != (request in ACCEPTED)]
    for request in wrong:
        print(f'FAILED: find_package(muster {request}) with {INSTALLED} installed')
    print(f'{len(ACCEPTED + REFUSED) - len(wrong)} passed, {len(wrong)} failed')
    return 1 if wrong else 0


if __name__ == '__main__':
    sys.exit(main())
