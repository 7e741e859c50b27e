#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every setting of the library can be set from muster-node: by flag, environment and file, which share one descriptor.

    settings.py ROOT          compare the members of the settings' structs with what the descriptors in src/config write to
    settings.py --self-test   show that a forgotten setting is noticed
"""
import pathlib
import re
import sys

# The structs, by header.
STRUCTS = {
    'include/muster/cluster/protocol/settings.hpp': ('FailureDetectorSettings', 'MultiDcSettings', 'EagerSettings', 'ClusterSettings'),
    'include/muster/cluster/sbr/settings.hpp': ('SbrSettings',),
    'include/muster/transport/tcp.hpp': ('TlsOptions', 'TcpTransportOptions'),
    'include/muster/transport/atomr.hpp': ('AtomrOptions',),
    'include/muster/node/daemon.hpp': ('DaemonConfig',),
    'include/muster/management/options.hpp': ('AccessOptions', 'ManagementOptions'),
    'include/muster/net/runtime.hpp': ('RuntimeOptions',),
    'include/muster/net/idle_policy.hpp': ('IdlePolicy',),
    'include/muster/log.hpp': ('Options',),
}
# What no flag can say, or should.
WITHOUT_FLAG = {
    'uid': 'random: two processes must not have one',
    'decorate_connection': 'code',
    'downing_strategy': 'code',
    'downing_provider': 'code',
    'quorum_observers': 'code',
    'join_checkers': 'code',
    'observer': 'code',
    'alive_checks': 'code',
    'ready_checks': 'code',
    'expect_app_version': 'for applications that learn their version later',
    'join_settings': 'of the application',
    'former_cluster': 'run_service sets it',
    'alive_when_stopped': 'run_service sets it',
    'restarts_when_downed': 'run_service sets it',
    'began_with_sbr': 'internal',
    'random_seed': 'for tests',
    'shutdown_phases': '--phase-timeout sets their timeouts; their tasks are code',
    'log_sink': '--log-file and --log-format choose it',
}


def body_of(text, struct):
    """The text between the braces of a struct, without those of what it declares inside."""
    start = re.search(r'\bstruct ' + struct + r'\s*\{', text)
    if not start:
        return None
    depth, body = 1, []
    for char in text[start.end():]:
        depth += {'{': 1, '}': -1}.get(char, 0)
        if depth == 0:
            return ''.join(body)
        if depth == 1 or char == '}':
            body.append(char)
    return None


def members_of(text, struct):
    text = re.sub(r'//[^\n]*', '', text)
    body = body_of(text, struct)
    if body is None:
        return None
    statements = [' '.join(statement.split()) for statement in body.split(';')]
    names = []
    for statement in statements:
        statement = re.sub(r'^.*\}\s+(?=\S)', '', statement)  # a function that stands before it
        if not statement or re.match(r'(?:using|static|friend|enum|struct|class)\b', statement):
            continue
        declared = re.match(r'(?P<type>[\w:]+(?:<.*>)?(?:::\w+)?)\s+(?P<name>\w+)\s*(?:=.*|\}*)$', statement)
        if declared:
            names.append(declared['name'])
    return names


def forgotten(headers, flags):
    """(problems, settings that were looked at); `headers` and `flags`: the texts."""
    problems, seen = [], 0
    for path, structs in STRUCTS.items():
        for struct in structs:
            members = members_of(headers[path], struct) if path in headers else []
            if members is None or (path in headers and not members):
                problems.append(f'{path}: there is no struct {struct} with settings')
                continue
            seen += len(members)
            problems += [f'{path}: {struct}::{member} has no descriptor in src/config: add one' for member in members
                         if member not in WITHOUT_FLAG and not re.search(r'(?:::|\.)' + member + r'\b', flags)]
    return problems, seen


def self_test():
    header = ('struct IdlePolicy {\n /// a; b\n Duration spin_max = std::chrono::microseconds(50);\n'
              ' std::function<std::unique_ptr<A>(std::unique_ptr<A>, B)> wrap;\n std::optional<std::chrono::milliseconds> late{1};\n'
              ' static int n;\n bool spin_always = false;\n result<void> validate() const;\n int get() const { return 1; }\n'
              ' std::map<std::string, int> many;\n};')
    members = members_of(header, 'IdlePolicy')
    path = 'include/muster/net/idle_policy.hpp'
    problems, _ = forgotten({path: header}, 'o.spin_max; &IdlePolicy::late; x.wrap; many.spin_alwaysX')
    cases = {'members are found': members == ['spin_max', 'wrap', 'late', 'spin_always', 'many'],
             'what is forgotten is named': [p.split('::')[1].split()[0] for p in problems] == ['spin_always', 'many']}
    for name, held in cases.items():
        if not held:
            print(f'FAILED {name}: {members} {problems}')
    failed = sum(not held for held in cases.values())
    print(f'{len(cases) - failed} passed, {failed} failed')
    return 1 if failed else 0


def main(root):
    root = pathlib.Path(root)
    headers = {path: (root / path).read_text('utf-8') for path in STRUCTS}
    flags = '\n'.join(file.read_text('utf-8') for file in sorted((root / 'src/config').glob('*.cpp')))
    problems, seen = forgotten(headers, flags)
    for problem in problems:
        print(problem)
    print(f'{seen} settings')
    failed = len(problems) + (seen == 0)
    print(f'{1 if not failed else 0} passed, {failed} failed')
    return 1 if failed else 0


if __name__ == '__main__':
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(self_test() if sys.argv[1] == '--self-test' else main(sys.argv[1]))
