#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Plants changes in headers. The comparison of declarations must report the breaks, and allow the additions."""
import pathlib
import shutil
import subprocess
import sys
import tempfile

import public_api
import releases
from harness import HERE, Report, not_run

HEADER = '''
namespace std { template <class...> class variant; }
namespace muster {
namespace detail { void helper(int); }
enum class Status { Up, Down };
using Event = std::variant<int, char>;
using Id = int;
void publish(const Event& event, int copies = 1);
struct Options { int size = 0; };
struct Store {
    virtual void save() = 0;
    virtual void flush();
};
class Node : public Options {
public:
    static void start();
    void leave() noexcept;
    void join(long);
    friend bool operator==(Node, Node);
private:
    int secret;
};
}
'''
# The old text, the new text, and the name that must be reported.
BREAKS = (
    ('join(long)', 'join(int)', 'Node::join'),
    ('join(long)', 'join(long) = delete', 'Node::join'),
    ('void join', 'private: void join', 'Node::join'),
    ('leave() noexcept', 'leave()', 'Node::leave'),
    ('static void', 'void', 'Node::start'),
    ('friend bool operator==(Node, Node);', '', 'Node::operator=='),
    (': public Options', '', 'Node'),
    ('class Node', 'class Node final', 'Node'),
    ('copies = 1', 'copies', 'publish'),
    ('Up, Down', 'Up, Leaving, Down', 'Status::Down'),
    ('<int, char>', '<int>', 'Event'),
    ('Id = int', 'Id = long', 'Id'),
    ('int size', 'long size', 'Options::size'),
    ('int size', '~Options(); int size', 'Options'),
    ('virtual void flush', 'void flush', 'Store::flush'),
    ('flush()', 'flush() noexcept', 'Store::flush'),
    ('flush()', 'flush() = 0', 'Store'),
)
ALLOWED = (
    ('Up, Down', 'Up, Down, Removed'),
    ('<int, char>', '<int, char, long>'),
    ('size = 0;', 'size = 0; int more = 0;'),
    ('join(long);', 'join(long) noexcept; void join(); void down();'),
    ('flush();', 'flush(); virtual void compact();'),
    ('int secret', 'long hidden'),
    ('helper(int)', 'helper()'),
)


def describe(text):
    with tempfile.TemporaryDirectory() as folder:
        header = pathlib.Path(folder, 'muster/api.hpp')
        header.parent.mkdir()
        header.write_text(text)
        return public_api.describe(pathlib.Path(folder))


def edited(text, old, new):
    assert old in text, old
    return text.replace(old, new)


def check_edit(before, old, new, name=None):
    lost = before - describe(edited(HEADER, old, new))
    assert any(line.startswith(f'muster::{name}: ') for line in lost) if name else not lost, lost


def plant_in_real_header():
    with tempfile.TemporaryDirectory() as folder:
        include = shutil.copytree(HERE.parents[1] / 'include', pathlib.Path(folder, 'include'))
        header = include / 'muster/node/daemon.hpp'
        header.write_text(edited(header.read_text(), 'on_stopped(UniqueFunction<', 'on_stopped(std::function<'))
        done = subprocess.run([HERE / 'declarations.py', '--include', include, '--release', releases.PREVIOUS],
                              capture_output=True, text=True, check=False)
    assert done.returncode == 1 and 'no longer true: muster::ClusterDaemonHandle::on_stopped' in done.stdout, done


def main():
    report = Report()
    before = describe(HEADER)
    for old, new, name in BREAKS:
        report.case(f'reports "{old}" changed to "{new}"', check_edit, before, old, new, name)
    for old, new in ALLOWED:
        report.case(f'allows "{old}" changed to "{new}"', check_edit, before, old, new)
    if releases.is_in_history(releases.PREVIOUS):
        report.case('a changed signature fails the comparison', plant_in_real_header)
    else:
        not_run.report('a changed signature', not_run.Cause.HISTORY, 'the previous release is missing')
    return report.finish()


if __name__ == '__main__':
    sys.exit(main())
