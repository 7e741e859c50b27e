# SPDX-License-Identifier: Apache-2.0
"""Serves the status page with the replies of a made-up cluster of 300 members, whose names contain markup."""
import contextlib
import copy
import http.server
import json
import threading

MARKUP = '<img src=x onerror=alert(1)>'
NODES = [f'akka.tcp://shop@shop-{i}.shop.production.svc.cluster.local:2551' for i in range(300)]
LOST = NODES[40], NODES[217]
JOINING = NODES[298:]
STORE = ('postgresql://shop@' + ','.join(f'shop-{i}.postgres.production.svc.cluster.local:5432' for i in range(3))
         + '/shop?sslmode=verify-full&sslrootcert=/etc/shop/certificates/ca.pem')


def shard_node(node):
    return {'node': node, 'host': True, 'shards': 10, 'suspended': 0, 'entities': 3300, 'bufferedBytes': 0}


REPLIES = {
    '/cluster/members': {
        'selfNode': NODES[0], 'leader': NODES[0], 'oldest': NODES[1],
        'unreachable': [{'node': node, 'observedBy': NODES[100:109]} for node in LOST],
        'members': [{'node': node, 'nodeUid': '1', 'status': 'Joining' if node in JOINING else 'Up',
                     'roles': [MARKUP if node == NODES[3] else 'accounts', 'dc-default']} for node in NODES]},
    '/cluster/why': {
        'converged': False, 'notSeen': NODES[10:60], 'unreachable': [{'node': node, 'blocks': True} for node in LOST],
        'leaderWaitsFor': [MARKUP], 'resolverWaitsFor': 'the resolver decides in 12 s'},
    '/cluster/versions': {'members': [{'node': node, 'nodeUid': '1', 'musterVersion': '0.16.0', 'appVersion': '2.1.0'}
                                      for node in NODES]},
    '/cluster/metadata': {'members': [{'node': node, 'nodeUid': '1', 'metadata': {'zone': 'eu-1a', 'note': MARKUP}}
                                      for node in NODES[:5]]},
    '/cluster/activity': {
        **dict.fromkeys(['types', 'slowest', 'busiest', 'unanswered'], []),
        'stores': [{'name': STORE, 'hosts': 299, 'connected': 299, 'commitRate': 4200, 'commitMsMax': 1250,
                    'batchMax': 1024, 'waitingCalls': 77}]},
    '/cluster/problems': {
        'problems': [{'cause': 'Slow store', 'name': STORE, 'node': NODES[1], 'text': 'commits take up to 1250 ms'}]},
    '/cluster/workers': {'workers': [], 'loops': [{'name': 'node', 'load': 0.02, 'full': False, 'stalledForMs': 0}]},
    '/cluster/decisions': {'decisions': [{
        'when_ms': 1_800_000_000_000, 'strategy': MARKUP, 'trigger': 'stable', 'decision': 'DownUnreachable',
        'rule': 'majority', 'down': NODES[200:230], 'dry_run': True}]},
    '/cluster/shards': {
        'types': [{'name': 'accounts', 'count': 3000, 'running': 2990, 'nodes': [shard_node(n) for n in NODES[:299]]},
                  {'name': MARKUP, 'count': 1, 'running': 1, 'nodes': [{**shard_node(NODES[1]), 'shards': 1}]}],
        'unanswered': LOST},
}


class LargeCluster:
    """A context manager that yields the page's URL."""

    def __init__(self, html, policy):
        self.replies = replies = copy.deepcopy(REPLIES)  # a test may change them
        self.closed = closed = threading.Event()

        class Handler(http.server.BaseHTTPRequestHandler):
            def handle(self):
                with contextlib.suppress(ConnectionError):  # a test may close its page during a request
                    super().handle()

            def do_GET(self):
                self.send_response(200)
                self.send_header('Content-Type', 'text/html' if self.path == '/' else 'application/json')
                self.send_header('Content-Security-Policy', policy)
                self.end_headers()
                if self.path == '/cluster/domain-events':
                    closed.wait()
                else:
                    self.wfile.write(html if self.path == '/' else json.dumps(replies.get(self.path, '')).encode())

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
        self.url = f'http://127.0.0.1:{self.server.server_port}/'

    def __enter__(self):
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        return self.url

    def __exit__(self, *_):
        self.closed.set()
        self.server.shutdown()
        self.server.server_close()
