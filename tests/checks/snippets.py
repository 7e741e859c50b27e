#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Makes one C++ file of the ```cpp blocks in src/doc and in the examples' READMEs, so that a compiler reads them.

    snippets.py ROOT        print it
    snippets.py --self-test

A block that begins with #include, struct, class or template stands at file scope. Any other is the body of a coroutine that has a
node, another node, its Runtime, a configuration, an address and a store. A quotation of a file is not compiled here: quotations.py
checks it.

Declarations may end with statements, which begin with an `auto` variable after an empty line. Such a block, one that defines an
entity, and a coroutine's body get their page's namespace, unless they specialise a template.
"""
import pathlib
import re
import sys

from quotations import QUOTATION

HEAD = '''\
#include <array>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <fstream>
#include <iostream>
#include <muster/atomr_cluster.hpp>
#include <muster/config/service.hpp>
#include <muster/management/server.hpp>
#include <muster/muster.hpp>
#include <muster/net/spawn_blocking.hpp>
#include <muster/node/typed.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/singleton.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world.hpp>
#include <muster/sim/world/recorder.hpp>
#include <muster/store/open.hpp>
#include <muster/testing/process.hpp>
extern std::shared_ptr<muster::EntityStore> store;
using namespace std::chrono_literals;
'''
FUNCTION = '''\
boost::asio::awaitable<void> {name}(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {{
    static_cast<void>(other), static_cast<void>(runtime);
    {{ // a block may declare its own `config`
#line {line} "{file}"
{body}    co_return;
    }}
}}
'''
BLOCK = re.compile(r'^```cpp\n(.*?)^```$', re.MULTILINE | re.DOTALL)
STATEMENTS = re.compile(r'(?<=\n\n)(?:const )?auto \w+ = ')
INCLUDE = re.compile(r'^#include .*$', re.MULTILINE)


def in_namespace(file, text):
    return 'namespace ' + re.sub(r'\W', '_', file) + ' {\n' + text + '}\n'


def with_actors(body, name, line, file):
    split = STATEMENTS.search(body)
    declarations = body[:split.start()] if split else body
    text = f'#line {line} "{file}"\n{INCLUDE.sub("", declarations)}'
    if split:
        text += FUNCTION.format(name=name, line=line + declarations.count('\n'), file=file, body=body[split.start():])
    if not re.search(r'BOOST_CLASS_VERSION|^template <>', body, re.MULTILINE):
        text = in_namespace(file, text)
    return '\n'.join([*INCLUDE.findall(declarations), text])


def made_of(pages):
    """`pages`: name to text. The C++ text and the number of blocks."""
    parts, count = [HEAD], 0
    for file, text in pages.items():
        for match in BLOCK.finditer(text):
            count += 1
            line = text.count('\n', 0, match.start(1)) + 1
            body = match[1].replace('int main(', f'int main_{count}(')  # several pages show a whole program
            if QUOTATION.match(match[0]):
                continue
            declares = re.match(r'(?:#include|struct|class|template)\b', body)
            if declares and ('Actor<' in body or STATEMENTS.search(body)):
                parts.append(with_actors(body, f'block_{count}', line, file))
            elif declares:
                parts.append(f'#line {line} "{file}"\n{body}')
            else:
                parts.append(in_namespace(file, FUNCTION.format(name=f'block_{count}', line=line, file=file, body=body)))
    return '\n'.join(parts), count


def self_test():
    text, count = made_of({'a': 'x\n```cpp\nstruct A {};\n```\n```scala\nno\n```\n```cpp\nnode.leave();\n```\n'})
    good = [count == 2, '#line 3 "a"\nstruct A {};' in text, '#line 9 "a"\nnode.leave();' in text, '\nno\n' not in text]
    good.append('block_1' not in made_of({'a': '```cpp\n#include <map>\nint main() {}\n```\n'})[0])
    text, _ = made_of({'a': '```cpp\n#include <map>\nstruct A : muster::Actor<A> {};\n\nauto a = start(node);\n```\n'})
    good += ['#include <map>\nnamespace a {\n#line 2 "a"\n\nstruct A' in text, '#line 5 "a"\nauto a = start(node);\n    co_return' in text]
    quoting = {'a': 'x\n```cpp\n// From src/b\nif (c)\n    d();\n```\n'}
    good.append('d();' not in made_of(quoting)[0])
    print(f'{sum(good)} passed, {len(good) - sum(good)} failed')
    return 0 if all(good) else 1


def main(root):
    manual = pathlib.Path(root) / 'src/doc'
    paths = [*manual.rglob('*.md'), *pathlib.Path(root, 'src/examples').rglob('*.md')]
    pages = {str(page.relative_to(root)): page.read_text('utf-8') for page in sorted(paths)}
    text, count = made_of(pages)
    if count == 0:
        sys.exit(f'{manual} shows no C++')
    print(text)
    return 0


if __name__ == '__main__':
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(self_test() if sys.argv[1] == '--self-test' else main(sys.argv[1]))
