#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Asks CMake which find_package requests a later release of muster satisfies."""
import pathlib
import subprocess
import sys
import tempfile

TEMPLATE = pathlib.Path(__file__).resolve().parents[2] / 'src/cmake/musterConfigVersion.cmake.in'
# By installed version.
ACCEPTED = {'0.4.2': ['', '0', '0.1', '0.1.0', '0.3', '0.4', '0.4.2', '0.4.2 EXACT', '0.1...0.4.2', '0.1...<1'],
            '0.10.0': ['0.1', '0.2', '0.9.1', '0.10', '0.10.0 EXACT', '0.9...0.10', '0.9...<0.11']}
REFUSED = {'0.4.2': ['0.4.3', '0.5', '0.10', '1', '0.1 EXACT', '0.1...0.3', '0.1...<0.4.2', '0.5...1'],
           '0.10.0': ['0.10.1', '0.11', '0.1 EXACT', '0.1...0.9', '0.9...<0.10']}


def is_found(installed, request):
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / 'musterConfig.cmake').touch()
        (folder / 'musterConfigVersion.cmake').write_text(TEMPLATE.read_text().replace('@VERSION@', installed))
        (folder / 'find.cmake').write_text(f'find_package(muster {request} CONFIG QUIET PATHS {name} NO_DEFAULT_PATH)\n'
                                           'message(STATUS "found=${muster_FOUND}")\n')
        return 'found=1' in subprocess.check_output(['cmake', '-P', folder / 'find.cmake'], text=True)


def main():
    cases = [(installed, request) for installed in ACCEPTED for request in ACCEPTED[installed] + REFUSED[installed]]
    wrong = [(installed, request) for installed, request in cases
             if is_found(installed, request) != (request in ACCEPTED[installed])]
    for installed, request in wrong:
        print(f'FAILED: find_package(muster {request}) with {installed} installed')
    print(f'{len(cases) - len(wrong)} passed, {len(wrong)} failed')
    return 1 if wrong else 0


if __name__ == '__main__':
    sys.exit(main())
