# SPDX-License-Identifier: Apache-2.0
"""What the status page tells an operator when something is wrong, and that `muster` says the same."""
import json
import re
import secrets
import signal
import time

from harness import Page

RIGHT_TO_LEFT_OVERRIDE = '\u202e'
POP_ISOLATE = '\u2069'


def removal_after(stable_after):
    """Flags without an early verdict, for a test that reads the page while a member is unreachable."""
    return '--stable-after', stable_after, '--failover-after', 'off', '--crash-after', 'off'


def assert_same_problems(page, nodes, index):
    listed = json.loads(nodes.muster(index, 'status', '--json'))['problems']
    expected = [[one['cause'], one['name'], one['text'].replace('`', '') if one['cause'] == 'Outage' else one['text']]
                for one in listed]
    assert expected
    page.wait_until('problems', lambda _: [row[:2] + row[3:] for row in page.rows('problems')] == expected,
                    f'showing {expected}')


def shows_the_refusal_of_a_wrong_cluster_name(nodes, folder):
    nodes.start(0)
    nodes.start(1, cluster='shpo')
    refusal = 'this node belongs to cluster shop, not shpo'
    with Page(folder, nodes.url(1)) as page:
        page.shows('why', nodes.addresses[0], refusal, 'cluster name')
        page.shows('problems', 'a seed refuses this node')
        page.screenshot('wrong-cluster-name')
        assert_same_problems(page, nodes, 1)
        for text in (page.text('view'), nodes.muster(1, 'why'), nodes.muster(1, 'status')):
            assert refusal in text and 'bootstrap' not in text and 'not reply' not in text, text


def advises_no_bootstrap_beside_a_seed_that_requires_tls(nodes, folder):
    secret = folder / 'secret'
    secret.write_text(f'1 {secrets.token_hex(32)}\n')
    secret.chmod(0o600)
    nodes.start(0, '--tls-secret', str(secret))
    nodes.start(1)
    with Page(folder, nodes.url(1)) as page:
        page.shows('why', 'a seed refuses this node', 'the peer requires TLS')
        page.screenshot('seed-with-tls')
        assert 'bootstrap' not in page.text('view')


def counts_down_to_the_early_verdict_on_a_frozen_member(nodes, folder):
    started = [nodes.start(i, '--failover-after', '15s') for i in range(3)]
    leader, _, frozen = sorted(range(3), key=lambda i: int(nodes.addresses[i].split(':')[1]))
    with Page(folder, nodes.url(leader)) as page:
        page.shows('summary', 'Converged', '3 of 3')
        started[frozen].signal(signal.SIGSTOP)
        page.shows('why', 'decides in', nodes.addresses[frozen])
        page.shows('problems', 'No reply', nodes.addresses[frozen])
        page.screenshot('frozen-member')
        assert_same_problems(page, nodes, leader)
        assert 'muster down' not in nodes.muster(leader, 'why')

        countdown = []

        def note_countdown(why):
            assert 'muster down' not in why, why
            countdown.extend(re.findall(r'decides in (\d+) s(.*)', why))
            return not why

        page.wait_until('why', note_countdown, 'empty')
        page.shows('decisions', 'early')
        # The page asks every 2 s. Counting down to stable-after, it would end at 5 s or more.
        assert int(countdown[-1][0]) <= 3 and 'early verdict is due' in countdown[-1][1], countdown[-1]


def is_not_green_while_min_members_keeps_everybody_joining(nodes, folder):
    for i in range(2):
        nodes.start(i, '--min-members', '3')
    with Page(folder, nodes.url(0)) as page:
        page.shows('problems', '2 joining members waiting for min-members 3')
        page.shows('summary', 'Needs attention', '0 of 2')
        assert page.count('#summary .good') == 0 and page.title() == 'Members not Up · shop'
        page.screenshot('min-members')
        assert_same_problems(page, nodes, 0)
        nodes.start(2, '--min-members', '3')
        page.wait_for_title('Converged · shop')
        page.wait_until('summary', lambda _: page.count('#summary .good') == 1, 'green')
        assert page.text('problems') == page.text('why') == '' and page.errors() == []


def shows_the_outage_of_a_data_center(nodes, folder):
    nodes.start(0, '--dc', 'west')
    east = nodes.start(1, '--dc', 'east')
    with Page(folder, nodes.url(0)) as page:
        page.shows('summary', '2 of 2')
        east.signal(signal.SIGKILL)
        page.shows('problems', 'Outage', 'muster down --data-center east')
        assert page.count('#summary .good') == 0 and page.title().startswith('Outage')
        page.screenshot('outage')
        assert_same_problems(page, nodes, 0)


def shows_every_member_of_a_lost_site_as_out_and_drops_no_tell(nodes, folder):
    nodes.use_all()
    log = folder / 'viewer.log'
    with log.open('w') as file:
        nodes.start(0, '--dc', 'west', '--session-timeout', '10s', stderr=file)
    east = [nodes.start(i, '--dc', 'east') for i in range(1, 8)]  # the viewer monitors five of them

    def total(name):
        return sum(map(float, re.findall(rf'^muster_{name}\S* (\S+)$', nodes.get(0, 'metrics'), re.MULTILINE)))

    with Page(folder, nodes.url(0)) as page:
        page.shows('summary', '8 of 8')
        for node in east:
            node.signal(signal.SIGSTOP)
        page.shows('problems', 'Outage', 'needs write access', '--management-writes')
        page.shows('summary', '1 of 8')
        page.screenshot('lost-site')
        assert (page.count('#members .bad'), page.count('#members .good')) == (7, 1)
        assert re.search(r'^unreachable +7$', nodes.muster(0, 'status'), re.MULTILINE)

        def has_dropped_its_polls(_):
            assert page.count('#rates .bad') == total('transport_tells_dropped') == 0
            return total('transport_sessions_own_tells_dropped') >= 7

        page.wait_until('rates', has_dropped_its_polls, 'past the timeout of the sessions')
        assert not re.search(r'transport\.(session\.ended|tells\.unsent)', log.read_text())


def shows_when_a_frozen_member_was_downed(nodes, folder):
    started = [nodes.start(i) for i in range(3)]
    with Page(folder, nodes.url(0)) as page:
        page.shows('summary', 'Converged', '3 of 3')
        started[2].signal(signal.SIGSTOP)
        page.shows('summary', 'Converged', '2 of 2')
    removed_by = time.gmtime()
    time.sleep(2)  # the page gives whole seconds
    started[2].signal(signal.SIGCONT)
    with Page(folder, nodes.url(2)) as page:
        page.wait_until('downings', lambda text: text and 'not back' not in text, 'showing the return')
        [(member, downed, _)] = page.rows('downings')
        assert member == nodes.addresses[2] and downed <= time.strftime('%Y-%m-%d %H:%M:%S', removed_by), downed


def keeps_the_decision_by_which_a_node_downed_itself(nodes, folder):
    started = [nodes.start(i, *removal_after('5s')) for i in range(3)]
    with Page(folder, nodes.url(2)) as page:
        page.shows('summary', 'Converged', '3 of 3')
        for node in started[:2]:
            node.signal(signal.SIGSTOP)
        page.shows('why', 'This node is in no cluster', 'Waits for')  # only the next incarnation waits to join
        page.shows('decisions', 'keep-majority', nodes.addresses[2])
        page.screenshot('downed-itself')


def gives_the_command_for_each_member_that_no_resolver_downs(nodes, folder):
    nodes.use_all()
    (folder / 'token').write_text('status-page-write-token')
    writes = '--management-writes', '--management-write-token-file', str(folder / 'token')
    started = [nodes.start(i, '--strategy', 'off', *writes) for i in range(8)]
    commands = [f'muster down {address}' for address in nodes.addresses[1:]]
    with Page(folder, nodes.url(0)) as page:
        page.shows('summary', 'Converged', '8 of 8')
        for node in started[1:]:
            node.signal(signal.SIGKILL)
        page.shows('why', *commands, 'two clusters can result', 'needs write access, so pass the write token')
        page.screenshot('down-by-hand')
        assert page.count('#why code') == 7
        for text in (nodes.muster(0, 'why'), nodes.muster(0, 'status')):
            assert all(part in text for part in [*commands, 'needs write access']), text

        page.select('#why', commands[-1])
        nodes.muster(0, '--token-file', folder / 'token', *commands[0].split()[1:])
        page.wait_until('why', lambda _: page.count('#why code') == 6, 'without the downed member')
        assert page.selection() == commands[-1] and page.errors() == []


def does_not_count_its_own_polling(nodes, folder):
    started = [nodes.start(i, *removal_after('60s')) for i in range(3)]

    def assert_idle_for(seconds, *pages):
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            for page in pages:
                rates = page.text('rates')
                assert re.findall(r'(\S+)/s', rates) == ['0'] * 6 and 'in all' not in rates, rates
                assert 'Asks' not in page.text('summary') + page.title()
            time.sleep(0.1)

    with Page(folder, nodes.url(0)) as page, Page(folder, nodes.url(1)) as other:
        for one in (page, other):
            one.shows('summary', '3 of 3')
            one.shows('rates', '/s')
        assert_idle_for(5, page, other)
        started[2].signal(signal.SIGSTOP)
        nodes.muster(0, 'status')  # it asks the frozen member before that is unreachable
        assert_idle_for(5, page, other)
        page.screenshot('polling-beside-frozen-member')


def says_in_its_title_that_its_node_is_away_and_gives_the_age(nodes, folder):
    node = nodes.start(0)
    with Page(folder, nodes.url(0)) as page:
        page.wait_for_title('Converged · shop')
        assert page.text('age') == ''
        node.signal(signal.SIGSTOP)
        page.wait_for_title('Disconnected · shop')
        page.wait_until('age', lambda text: re.match(r'Last update ([89]|1\d) s ago', text), 'counting')
        page.screenshot('node-away')
        node.signal(signal.SIGCONT)
        page.wait_for_title('Converged · shop')
        assert page.text('age') == ''

        # A tab in the background asks nothing, so its title may not go on saying that all is well.
        for is_hidden, title in (('true', 'Paused · shop'), ('false', 'Converged · shop')):
            hidden = f'{{value: {is_hidden}, configurable: true}}'
            page.browser.evaluate(f'Object.defineProperty(document, "hidden", {hidden});'
                                  'document.dispatchEvent(new Event("visibilitychange"))')
            page.wait_for_title(title)
        assert page.errors() == []


def shows_each_role_and_metadata_pair_by_itself(nodes, folder):
    pairs = ['a=1, b=2', f'c={POP_ISOLATE}{RIGHT_TO_LEFT_OVERRIDE}xyz', 'd=12', 'e=34']
    nodes.start(0, '--role', 'web', *[flag for pair in pairs for flag in ('--metadata', pair)])
    nodes.start(1, '--non-voting')
    with Page(folder, nodes.url(0)) as page:
        page.shows('members', 'web', 'e=34', 'non-voting')
        page.screenshot('metadata')
        assert 'muster:' not in page.text('members') + nodes.muster(0, 'members')
        boxes = '[...document.querySelectorAll("#members .wide .items > div")]'
        assert page.browser.evaluate(f'{boxes}.map(box => box.textContent)') == pairs
        # Where each character of the last two pairs is drawn.
        lefts = page.browser.evaluate(f'''{boxes}.slice(2).map(box => [...box.children].flatMap(span =>
            [...span.textContent].map((_, i) => {{
              const range = new Range();
              range.setStart(span.firstChild, i);
              range.setEnd(span.firstChild, i + 1);
              return range.getBoundingClientRect().left;
            }})))''')
        assert [len(pair) for pair in lefts] == [3, 3] and all(pair == sorted(pair) for pair in lefts), lefts


def draws_no_command_from_a_key_or_a_refusal(nodes, folder):
    quoted = 'a `muster down 127.0.0.1:1` b'
    problem = {'cause': 'Slow key', 'name': 'lots', 'text': quoted}
    why = {'joinWait': {'reason': quoted, 'advice': 'run `muster bootstrap`', 'nodes': []}}
    nodes.start(0)
    with Page(folder, nodes.url(0)) as page:
        page.wait_for_title('Converged · shop')
        # One expression, so that no poll replaces the rows before they are read.
        problems, waits, commands = page.browser.evaluate(f'''(() => {{
            showProblems([{json.dumps(problem)}]);
            showWaits({{members: [], unreachable: []}}, {json.dumps(why)});
            const texts = selector => [...document.querySelectorAll(selector)].map(one => one.textContent);
            return [texts('#problems')[0], texts('#why')[0], texts('#problems code, #why code')];
        }})()''')
        assert quoted in problems and quoted in waits and commands == ['muster bootstrap'], (problems, waits, commands)


TESTS = [shows_the_refusal_of_a_wrong_cluster_name, advises_no_bootstrap_beside_a_seed_that_requires_tls,
         counts_down_to_the_early_verdict_on_a_frozen_member, is_not_green_while_min_members_keeps_everybody_joining,
         shows_the_outage_of_a_data_center, does_not_count_its_own_polling,
         says_in_its_title_that_its_node_is_away_and_gives_the_age, shows_each_role_and_metadata_pair_by_itself,
         draws_no_command_from_a_key_or_a_refusal, shows_every_member_of_a_lost_site_as_out_and_drops_no_tell,
         shows_when_a_frozen_member_was_downed, keeps_the_decision_by_which_a_node_downed_itself,
         gives_the_command_for_each_member_that_no_resolver_downs]
