#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Who may include whom (architecture.md, Layers).

    include_layers.py ROOT        scan the tree; one case per rule
    include_layers.py --self-test show that each rule is noticed when it is broken

A file belongs to a layer by its path. Includes are resolved beside the file, under src/ and under include/; what is not found
there is somebody else's header.
"""
import pathlib
import re
import sys
import tempfile

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]', re.MULTILINE)
SOURCES = {'.hpp', '.cpp', '.h', '.ipp'}

# The rooms of cluster, each with those it may include; core and sbr do not know each other, removal connects them.
ROOMS = {
    'cluster/state': set(),
    'cluster/protocol': {'cluster/state'},
    'cluster/failure': {'cluster/state', 'cluster/protocol'},
    'cluster/sbr': {'cluster/state', 'cluster/protocol', 'cluster/failure'},
    'cluster/core': {'cluster/state', 'cluster/protocol', 'cluster/failure'},
    'cluster/removal': {'cluster/state', 'cluster/protocol', 'cluster/failure', 'cluster/sbr', 'cluster/core'},
    'cluster/compat': {'cluster/state', 'cluster/protocol', 'cluster/failure', 'cluster/sbr', 'cluster/core'},
}
CLUSTER = set(ROOMS)
BELOW_TRANSPORT = CLUSTER | {'base', 'wire', 'net'}
# The folders of the transport, and the folders that each may include (transport.md, Folders).
TRANSPORT_VALUES = {'transport/link', 'transport/session'}
TRANSPORT_PARTS = {
    'transport/common': set(),
    'transport/sending': {'transport/common'},
    'transport/receiving': {'transport/common'},
    'transport/connecting': {'transport/common', 'transport/sending', 'transport/receiving'},
    'transport/association': {'transport/common', 'transport/sending', 'transport/receiving', 'transport/connecting'},
}
BELOW_TRANSPORT_PARTS = BELOW_TRANSPORT | TRANSPORT_VALUES | {'tls', 'transport'}
# The folders of messaging, and the folders that each may include (node.md, Messaging).
MESSAGING_PARTS = {
    'node/messaging/common': set(),
    'node/messaging/asks': {'node/messaging/common'},
    'node/messaging/sending': {'node/messaging/common', 'node/messaging/asks'},
    'node/messaging/handlers': {'node/messaging/common', 'node/messaging/asks', 'node/messaging/sending'},
    'node/messaging/watches': {'node/messaging/common', 'node/messaging/asks', 'node/messaging/sending'},
    'node/messaging': {f'node/messaging/{part}' for part in ('common', 'asks', 'sending', 'handlers', 'watches')},
}
# The folders of the node, and the folders that each may include (node.md, Folders).
NODE_PARTS = {
    'node/common': set(),
    **{part: below | {'node/common', 'mailbox'} for part, below in MESSAGING_PARTS.items()},
    'node/lease': {'node/common'},
    'node/metadata': {'node/common'},
    'node/note': {'node/common', 'node/lease'},
    'node/ownership': {'node/common'},
    'node/removal': {'node/common'},
    'node/shutdown': {'node/common', 'mailbox'} | set(MESSAGING_PARTS),
}
# The folders of the entity runtime from the bottom up (actors.md, Folders). The files beside them are on top.
ACTORS = pathlib.PurePath('src/entities/runtime')
ACTOR_FOLDERS = ['common', 'life', 'turns', 'sending', 'store_access', 'durable_messages', 'commits', 'cell',
                 'late_keys', 'commands']
SHARDING = {'sharding', 'sharding/values', 'topics', 'entity_store'}
# What each layer may include of muster, itself aside.
ALLOWED = {
    'base': set(),
    **{room: below | {'base'} for room, below in ROOMS.items()},
    'wire': CLUSTER | {'base'},
    'net': {'base'},
    'tls': {'base', 'net'},
    'uring': {'base', 'net'},
    'net/asio': {'base', 'net'},
    'sim/runtime': {'base', 'net'},
    # The protocol of a connection as values: no Runtime, no socket, no clock.
    'transport/link': CLUSTER | {'base', 'wire'},
    'transport/session': CLUSTER | {'base', 'wire'},
    **{part: below | BELOW_TRANSPORT_PARTS for part, below in TRANSPORT_PARTS.items()},
    # Links to atomr-cluster nodes: a decorator, which knows nothing of associations and sessions.
    'transport/atomr': BELOW_TRANSPORT | {'transport/link', 'transport'},
    # The installed headers, and the sources that wire the parts behind them.
    'transport': BELOW_TRANSPORT | {'tls'},
    'transport/wiring': BELOW_TRANSPORT_PARTS | set(TRANSPORT_PARTS),
    'node': BELOW_TRANSPORT | {'transport'},
    # Queues of received tells. Of the node they know only the types of dispatcher.hpp.
    'mailbox': {'base', 'net', 'wire', 'node'},
    **{part: below | BELOW_TRANSPORT | {'transport', 'node'} for part, below in NODE_PARTS.items()},
    # The daemon, which connects the parts behind the installed headers.
    'node/daemon': BELOW_TRANSPORT | {'transport', 'node'} | set(NODE_PARTS),
    # The protocol of a shard group as values.
    'sharding/protocol': CLUSTER | {'base', 'wire', 'sharding/values'},
    'sharding/values': {'base'},
    'entity_store': {'base', 'sharding/values'},
    'store': {'base', 'entity_store'},
    # These reach a node through its installed headers, and through NodeInternals, which is made for them.
    'topics': BELOW_TRANSPORT | {'transport', 'node', 'mailbox'},
    'sharding': BELOW_TRANSPORT | SHARDING | {'transport', 'node', 'mailbox', 'sharding/protocol'},
    # The service layers know nothing of SHARDING, so a program without entities and topics links none of their code.
    'management': BELOW_TRANSPORT | {'tls', 'transport', 'node', 'node/common'},
    'platform': BELOW_TRANSPORT | {'tls', 'transport', 'node', 'node/lease', 'net/asio'},
    'config': BELOW_TRANSPORT | {'tls', 'transport', 'transport/common', 'node', 'node/common', 'management',
                                 'platform', 'runtime'},
    'muster-node': BELOW_TRANSPORT | {'tls', 'transport', 'node', 'runtime', 'umbrella', 'management', 'platform',
                                      'config', 'user'},
    'sim/world': BELOW_TRANSPORT | SHARDING | {'tls', 'transport', 'node', 'node/common', 'node/note',
                                               'sim/runtime'},
    'testing': {'base'},
    'runtime': {'base', 'net', 'uring', 'net/asio'},
    'umbrella': BELOW_TRANSPORT | {'tls', 'transport', 'node', 'runtime'},
}
# The other tools, examples, benchmarks and tests are users: they may include everything.
USERS = {'user'}
WITHOUT_ASIO = CLUSTER | TRANSPORT_VALUES | {'base', 'wire', 'sharding/protocol', 'sharding/values'}
# Same seed, same run: no clock of its own, and nothing whose results differ between standard libraries.
PURE = CLUSTER | TRANSPORT_VALUES | {'sim/runtime', 'sim/world', 'sharding/protocol'}
SIMULATION = pathlib.PurePath('tests/simulation')  # also pure, except for its command line in tool/
IMPURE = re.compile(r'\b(?:steady_clock|system_clock|high_resolution_clock)::now\b|'
                    r'\bstd::(?:\w+_distribution|shuffle|sample|random_device|default_random_engine)\b')

RULES = {
    'layers': 'a layer includes only what is below it',
    'liburing': 'liburing.h appears only under src/uring',
    'openssl': 'OpenSSL appears only under src/tls and src/platform',
    'databases': 'SQLite and libpq appear in no layer but store',
    'asio': 'base, cluster, wire and transport/link include no Asio',
    'private': 'an installed header includes no private header of src/',
    'pure': 'cluster, transport/link, sim and tests/simulation read no clock and use no distribution of the standard library',
    'once': 'every header says #pragma once',
    'room': 'every file of cluster is in a room',
    'actors': 'a folder of entities/runtime includes only those below it',
}


def layer_of(path):
    """`path` is relative to the root. None: not a file of muster's own layers."""
    parts = path.parts
    if parts[0] in ('tests', 'bench'):
        return 'user'
    if parts[:2] == ('include', 'muster'):
        rest = parts[2:]
        if len(rest) == 1:
            return {'runtime.hpp': 'runtime', 'muster.hpp': 'umbrella',
                    'atomr_cluster.hpp': 'umbrella'}.get(rest[0], 'base')
    elif parts[0] == 'src':
        rest = parts[1:]
        if rest[1:] == ('telemetry.hpp',):
            return 'base'  # constants without code, which management joins for /metrics
        if rest[:2] == ('tools', 'muster_node'):
            return 'muster-node'
        if rest[0] in ('tools', 'examples', 'pch'):
            return 'user'
    else:
        return None
    if rest[0] == 'net' and 'asio' in rest[1]:
        return 'net/asio'
    if rest[0] == 'sim':
        # Files named world* (or in a folder of that name) drive whole nodes; the rest is the simulated Runtime.
        return 'sim/world' if rest[1].startswith('world') else 'sim/runtime'
    if rest[0] == 'cluster':
        return f'cluster/{rest[1]}' if rest[1] in {room.split('/')[1] for room in ROOMS} else None
    if parts[:3] == ('src', 'entities', 'shards'):
        return {'protocol': 'sharding/protocol', 'limits.hpp': 'sharding/values'}.get(rest[2], 'sharding')
    if parts[:2] == ('src', 'entities'):
        return {'store': 'entity_store', 'sql': 'store'}.get(rest[1], 'sharding')
    if rest[0] == 'sharding':
        return {'fencing_token.hpp': 'sharding/values', 'shard_types.hpp': 'sharding/values',
                'topics.hpp': 'topics', 'topic_subscription.hpp': 'topics', 'next_of.hpp': 'topics',
                'entity_store.hpp': 'entity_store', 'memory_entity_store.hpp': 'entity_store'}.get(rest[1], 'sharding')
    if parts[:2] == ('src', 'transport'):
        # Its interfaces to the node, and the waiting room, which the node uses too.
        if rest[1] in ('flush_report.hpp', 'node_interface.hpp', 'loop_receiver.hpp', 'teller.hpp',
                       'route_queues.hpp', 'open_port.hpp', 'flow.hpp', 'waiting_room.hpp'):
            return 'transport'
        return 'transport/wiring' if len(rest) == 2 or rest[1] == 'loops' else f'transport/{rest[1]}'
    if parts[:2] == ('src', 'node'):
        # Higher layers use them too.
        if rest[1] in ('node_internals.hpp',
                       'group_reporter.hpp', 'leave_steps.hpp', 'own_stalls.hpp'):
            return 'node'
        if rest[1] == 'messaging':
            return '/'.join(rest[:-1])
        return 'node/daemon' if len(rest) == 2 else f'node/{rest[1]}'
    return rest[0] if rest[0] in ALLOWED else None


def actor_level_of(path):
    """The height of a file in the entity runtime. None: it is outside, or in a folder that is not listed."""
    if path.parent == ACTORS:
        return len(ACTOR_FOLDERS)
    folder = path.relative_to(ACTORS).parts[0] if ACTORS in path.parents else None
    return ACTOR_FOLDERS.index(folder) if folder in ACTOR_FOLDERS else None


def resolve(root, file, kind, name):
    places = [root / 'src', root / 'include']
    if kind == '"':
        places.insert(0, file.parent)
    for place in places:
        found = place / name
        if found.is_file():
            return found.resolve().relative_to(root)
    return None


def without_comments(text):
    text = re.sub(r'/\*.*?\*/', lambda m: re.sub(r'[^\n]', ' ', m[0]), text, flags=re.DOTALL)
    return re.sub(r'//[^\n]*', '', text)


def breaches_of(root, path):
    """Yields (rule, text) for one file."""
    raw = (root / path).read_text(encoding='utf-8', errors='replace')
    text = without_comments(raw)
    layer = layer_of(path)
    level = actor_level_of(path)

    def at(match):
        return f'{path}:{text.count(chr(10), 0, match.start()) + 1}'

    if layer is None and path.parts[:2] == ('src', 'cluster') or layer is None and path.parts[:3] == ('include', 'muster', 'cluster'):
        yield 'room', f'{path}: in none of {", ".join(sorted(ROOMS))}'
    if level is None and ACTORS in path.parents:
        yield 'actors', f'{path}: in none of {", ".join(ACTOR_FOLDERS)}'
    if path.suffix == '.hpp' and '#pragma once' not in raw:
        yield 'once', f'{path}: no #pragma once'
    if layer in PURE or (SIMULATION in path.parents and path.parent != SIMULATION / 'tool'):
        for match in IMPURE.finditer(text):
            yield 'pure', f'{at(match)}: {match[0]}'
    for match in INCLUDE.finditer(text):
        kind, name = match.groups()
        if name.startswith('liburing') and path.parts[:2] != ('src', 'uring'):
            yield 'liburing', f'{at(match)}: includes {name}'
        if name.startswith('openssl/') and path.parts[:2] != ('src', 'tls') and layer not in ('user', 'platform'):
            yield 'openssl', f'{at(match)}: includes {name}'
        if name.startswith(('sqlite3', 'libpq')) and layer not in ('user', 'store'):
            yield 'databases', f'{at(match)}: includes {name}'
        if layer in WITHOUT_ASIO and name.startswith('boost/asio'):
            yield 'asio', f'{at(match)}: {layer} includes {name}'
        target = resolve(root, root / path, kind, name)
        if target is None:
            continue
        if path.parts[0] == 'include' and target.parts[0] != 'include':
            yield 'private', f'{at(match)}: includes {target}'
        if path.parts[:3] == ('src', 'entities', 'shards') and ACTORS in target.parents:
            yield 'layers', f'{at(match)}: includes {target} of the entity runtime'
        if level is not None and (actor_level_of(target) or 0) > level:
            yield 'actors', f'{at(match)}: includes {target}'
        other = layer_of(target)
        if layer is None or layer in USERS or other is None or other == layer:
            continue
        if other not in ALLOWED[layer]:
            yield 'layers', f'{at(match)}: {layer} includes {target} of {other}'


def scan(root):
    root = root.resolve()
    found = {rule: [] for rule in RULES}
    files = 0
    for top in ('include', 'src', 'tests', 'bench'):
        for file in sorted((root / top).rglob('*')):
            if file.suffix in SOURCES and file.is_file():
                files += 1
                for rule, text in breaches_of(root, file.relative_to(root)):
                    found[rule].append(text)
    return files, found


def report(root):
    files, found = scan(root)
    failed = 0
    for rule, sentence in RULES.items():
        failed += bool(found[rule])
        print(f'{"FAILED" if found[rule] else "ok"}: {sentence}')
        for text in found[rule]:
            print(f'  {text}')
    if files == 0:
        print('FAILED: no source file found')
        failed += 1
    print(f'{len(RULES) - min(failed, len(RULES))} passed, {failed} failed')
    return 1 if failed else 0


# Put together, so that a search of the tree for who includes it finds those who do.
RING_HEADER = '<' + 'liburing'
# File, content, the rule that must notice it (None: allowed).
SELF_TEST = [
    ('src/cluster/core/core.hpp', '#include <muster/time.hpp>', None),
    ('src/cluster/core/core.hpp', '#include <muster/wire/frame.hpp>', 'layers'),
    ('src/cluster/core/core.hpp', '#include <boost/asio/awaitable.hpp>', 'asio'),
    ('src/wire/frame.cpp', '#include <muster/net/runtime.hpp>', 'layers'),
    ('src/config/load.cpp', '#include <libpq-fe.h>', 'databases'),
    ('src/transport/tcp.cpp', '#include <muster/wire/frame.hpp>\n#include <muster/net/runtime.hpp>', None),
    ('src/transport/tcp.cpp', '#include "uring/ring.hpp"', 'layers'),
    ('src/transport/link/link.cpp', '#include <muster/wire/frame.hpp>', None),
    ('src/transport/link/link.cpp', '#include <muster/net/runtime.hpp>', 'layers'),
    ('src/transport/link/link.cpp', '#include <boost/asio/post.hpp>', 'asio'),
    ('src/transport/link/link.cpp', 'auto t = std::chrono::steady_clock::now();', 'pure'),
    ('src/node/daemon.cpp', '#include <muster/runtime.hpp>', 'layers'),
    ('src/node/daemon.cpp', '#include "messaging/asks/asks.hpp"', None),
    ('src/node/messaging/sending/outlet.cpp', '#include "node/messaging/asks/asks.hpp"', None),
    ('src/node/messaging/common/node_port.cpp', '#include "node/messaging/asks/asks.hpp"', 'layers'),
    ('src/node/messaging/sending/outlet.cpp', '#include "../handlers/delivery_port.hpp"', 'layers'),
    ('src/node/messaging/watches/watches.cpp', '#include "node/messaging/handlers/delivery_port.hpp"', 'layers'),
    ('src/entities/shards/group/router.cpp', '#include "node/messaging/asks/asks.hpp"', 'layers'),
    ('src/topics/inlet.cpp', '#include "../node/messaging/asks/asks.hpp"', 'layers'),
    ('src/topics/inlet.cpp', '#include <muster/sharding/shard_group.hpp>', 'layers'),
    ('include/muster/sharding/entity_store.hpp', '#include <muster/sharding/shard_group.hpp>', 'layers'),
    ('src/mailbox/inbox.cpp', '#include "node/messaging/asks/asks.hpp"', 'layers'),
    ('src/sim/world.cpp', '#include <muster/runtime.hpp>', 'layers'),
    ('src/management/server.cpp', '#include <muster/net/runtime.hpp>', None),
    ('src/management/server.cpp', '#include <muster/runtime.hpp>', 'layers'),
    ('src/management/probes.cpp', '#include <muster/sharding/shard_group.hpp>', 'layers'),
    ('src/management/key_routes.cpp', '#include "entities/runtime/cell/cell.hpp"', 'layers'),
    ('src/config/load.cpp', '#include "entities/store/call.hpp"', 'layers'),
    ('src/platform/lease/store.cpp', '#include <muster/sharding/shard_group.hpp>', 'layers'),
    ('src/tools/muster_node/main.cpp', '#include <muster/management/server.hpp>', None),
    ('src/tools/muster_node/main.cpp', '#include <muster/sharding/shard_group.hpp>', 'layers'),
    ('src/node/daemon.cpp', '#include <muster/management/server.hpp>', 'layers'),
    ('src/sim/runtime.cpp', '#include <muster/wire/frame.hpp>', 'layers'),
    ('src/sim/network.cpp', '#include <muster/wire/frame.hpp>', 'layers'),
    ('src/sim/world.cpp', '#include <muster/wire/frame.hpp>', None),
    ('src/sim/world_checker.cpp', '#include "cluster/core/core.hpp"', None),
    ('src/net/asio_runtime.cpp', '#include "../uring/ring.hpp"', 'layers'),
    ('src/runtime/make.cpp', '#include "../uring/ring.hpp"', None),
    ('src/net/loop.cpp', f'#  include {RING_HEADER}.h>', 'liburing'),
    ('src/uring/ring.cpp', f'#include {RING_HEADER}.h>', None),
    ('tests/uring/ring_test.cpp', f'#include {RING_HEADER}/io_uring.h>', 'liburing'),
    ('src/tls/session.cpp', '#include <openssl/ssl.h>', None),
    ('src/transport/tcp.cpp', '#include <openssl/ssl.h>', 'openssl'),
    ('src/tls/session.cpp', '#include <muster/wire/frame.hpp>', 'layers'),
    ('src/tools/node.cpp', '#include <muster/runtime.hpp>', None),
    ('include/muster/net/runtime2.hpp', '#include "../../../src/net/secret.hpp"', 'private'),
    ('src/cluster/core/core.cpp', 'auto t = std::chrono::steady_clock::now();', 'pure'),
    ('src/cluster/core/core.cpp', '// never steady_clock::now()', None),
    ('src/sim/world.cpp', 'std::normal_distribution<double> d;', 'pure'),
    ('tests/simulation/shards/drawing.cpp', 'std::normal_distribution<double> d;', 'pure'),
    ('tests/simulation/tool/main.cpp', 'auto t = std::chrono::steady_clock::now();', None),
    ('include/muster/base2.hpp', 'int x();', 'once'),
    ('src/cluster/state/gossip.cpp', '#include "cluster/core/core.hpp"', 'layers'),
    ('src/cluster/sbr/model.cpp', '#include "cluster/core/core.hpp"', 'layers'),
    ('src/cluster/compat/leader.cpp', '#include "cluster/core/core.hpp"', None),
    ('src/cluster/new.cpp', 'int x();', 'room'),
    ('src/entities/runtime/late_keys/lender.cpp', '#include "entities/runtime/cell/cell.hpp"', None),
    ('src/entities/runtime/cell/cell.cpp', '#include "cell.hpp"', None),
    ('src/entities/shards/group/router.cpp', '#include "entities/runtime/cell/cell.hpp"', 'layers'),
    ('src/entities/shards/protocol/roster.cpp', '#include <boost/asio/post.hpp>', 'asio'),
    ('src/entities/store/call.cpp', '#include <sqlite3.h>', 'databases'),
    ('src/entities/sql/open.cpp', '#include <sqlite3.h>\n#include "entities/store/call.hpp"', None),
    ('src/entities/runtime/actor_base.cpp', '#include "cell/cell.hpp"\n#include "actor_host.hpp"', None),
    ('src/entities/runtime/commits/saving.cpp', '#include "entities/runtime/cell/cell.hpp"', 'actors'),
    ('src/entities/runtime/common/records.cpp', '#include "../cell/cell.hpp"', 'actors'),
    ('src/entities/runtime/commands/commands.cpp', '#include "entities/runtime/actor_host.hpp"', 'actors'),
    ('src/entities/runtime/unlisted/new.cpp', 'int x();', 'actors'),
    ('src/entities/runtime/cell/cell.cpp', '#include "node/messaging/asks/asks.hpp"', 'layers'),
]
SELF_TEST_TREE = ['include/muster/time.hpp', 'include/muster/management/server.hpp', 'src/cluster/core/core.hpp', 'include/muster/runtime.hpp', 'include/muster/wire/frame.hpp',
                  'include/muster/net/runtime.hpp', 'src/uring/ring.hpp', 'src/net/secret.hpp',
                  'src/node/messaging/asks/asks.hpp',
                  'include/muster/sharding/shard_group.hpp', 'src/entities/runtime/cell/cell.hpp', 'src/entities/runtime/actor_host.hpp',
                  'src/entities/store/call.hpp', 'src/node/messaging/handlers/delivery_port.hpp']


def self_test():
    passed = failed = 0
    for name, content, expected in SELF_TEST:
        with tempfile.TemporaryDirectory() as directory:
            root = pathlib.Path(directory)
            for file in SELF_TEST_TREE + [name]:
                (root / file).parent.mkdir(parents=True, exist_ok=True)
                (root / file).write_text('#pragma once\n')
            (root / name).write_text(content if expected == 'once' else '#pragma once\n' + content)
            noticed = {rule for rule, texts in scan(root)[1].items() if texts}
            if noticed == ({expected} if expected else set()):
                passed += 1
            else:
                failed += 1
                print(f'FAILED: {name} with "{content}": expected {expected}, noticed {noticed or None}')
    print(f'{passed} passed, {failed} failed')
    return 1 if failed else 0


if __name__ == '__main__':
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(self_test() if sys.argv[1] == '--self-test' else report(pathlib.Path(sys.argv[1])))
