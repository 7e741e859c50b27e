# SPDX-License-Identifier: Apache-2.0
"""A status page in a browser, and the nodes that serve it."""
import json
import pathlib
import subprocess
import time
import urllib.request

import muster_process as mp
from browser import Browser

NODES_MAX = 8


class Page:
    def __init__(self, folder, url, **options):
        self.folder = folder
        self.url = url
        self.browser = Browser(**options)

    def __enter__(self):
        self.browser.call('Page.navigate', url=self.url)
        return self

    def __exit__(self, *_):
        self.browser.close()

    def text(self, element):
        """What a reader sees in `element`: nothing if it is hidden."""
        return self.browser.evaluate(
            f'(e => e?.offsetParent ? e.innerText : "")(document.getElementById({json.dumps(element)}))')

    def wait_until(self, element, holds, what):
        deadline = time.monotonic() + 40
        while not holds(self.text(element)):
            assert time.monotonic() < deadline, f'#{element}: not {what}, but {self.text(element)!r}'
            time.sleep(0.05)

    def title(self):
        return self.browser.evaluate('document.title')

    def wait_for_title(self, title):
        self.wait_until('summary', lambda _: self.title() == title, f'under the title {title!r}')

    def rows(self, table):
        """The texts of the cells."""
        return self.browser.evaluate(
            f'[...document.querySelectorAll("#{table} tbody tr")].map(r => [...r.cells].map(c => c.innerText))')

    def shows(self, element, *parts):
        self.wait_until(element, lambda text: all(part in text for part in parts), f'showing {parts}')

    def enter(self, selector, text):
        self.browser.click(*self.browser.centre(selector))
        self.browser.call('Input.insertText', text=text)

    def submit_token(self, token):
        self.shows('login', 'Read token')
        self.enter('#token', token)
        self.browser.click(*self.browser.centre('#login button'))

    def look_up(self, type_name, key):
        self.browser.evaluate(f'byId("owner-type").value = {json.dumps(type_name)}; byId("owner-key").value = ""')
        self.enter('#owner-key', key)
        self.browser.click(*self.browser.centre('#lookup button'))

    def count(self, selector):
        return self.browser.evaluate(f'document.querySelectorAll({json.dumps(selector)}).length')

    def select(self, selector, text):
        """Selects the first `text` inside `selector`, as a reader does before a copy."""
        self.browser.evaluate(f'''(text => {{
            const root = document.querySelector({json.dumps(selector)});
            const nodes = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
            while (nodes.nextNode() && !nodes.currentNode.data.includes(text));
            const node = nodes.currentNode, at = node.data.indexOf(text);
            getSelection().setBaseAndExtent(node, at, node, at + text.length);
        }})({json.dumps(text)})''')

    def selection(self):
        return self.browser.evaluate('String(getSelection())')

    def requests(self):
        prefix = 'asks for '
        return [line[len(prefix):] for line in self.browser.complaints if line.startswith(prefix)]

    def errors(self):
        return [line for line in self.browser.complaints if not line.startswith(('asks for ', 'Failed to load'))]

    def screenshot(self, name):
        self.browser.screenshot(self.folder / f'{name}.png')


class Nodes:
    def __init__(self, program, application):
        self.program = program
        self.application = application
        ports = mp.free_ports(2 * NODES_MAX)
        self.addresses = [f'127.0.0.1:{port}' for port in ports[:3]]
        self.spare = [f'127.0.0.1:{port}' for port in ports[3:NODES_MAX]]
        self.management = [f'127.0.0.1:{port}' for port in ports[NODES_MAX:]]

    def use_all(self):
        """Makes room for NODES_MAX nodes."""
        self.addresses += self.spare

    def start(self, index, *flags, program=None, cluster='shop', stderr=None):
        node = mp.Node([program or self.program, '--cluster', cluster, '--listen', self.addresses[index],
                        '--seed', self.addresses[0], '--management-listen', self.management[index],
                        *flags], name=self.addresses[index], stderr=stderr)
        node.wait_event('listening')
        return node

    def url(self, index):
        return f'http://{self.management[index]}/'

    def get(self, index, route):
        with urllib.request.urlopen(self.url(index) + route, timeout=30) as reply:
            return reply.read().decode()

    def muster(self, index, *arguments):
        """What the command prints that is built beside muster-node."""
        command = [pathlib.Path(self.program).with_name('muster'), '--url', self.url(index), *arguments]
        return subprocess.run(command, check=True, capture_output=True, text=True, timeout=30).stdout
