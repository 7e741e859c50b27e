#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks the numbers in the shipped Kubernetes Deployments against each other, and that every alert has an action."""
import math
import pathlib
import re
import sys
import unittest

SOURCE = pathlib.Path(__file__).resolve().parents[2] / 'src'
MANIFESTS = [SOURCE / 'deploy/kubernetes/deployment.yaml', SOURCE / 'examples/bank/deploy/kubernetes.yaml']


def safe_expectations(manifest):
    """The values of bootstrap-expect that the replicas can reach, and that two sides of a rollout cannot."""
    replicas = int(re.search(r'replicas: (\d+)', manifest)[1])
    given = re.search(r'maxSurge: "?(\d+)(%?)', manifest)
    amount, percent = given.groups() if given else ('25', '%')
    surge = math.ceil(replicas * int(amount) / 100) if percent else int(amount)
    return list(range((replicas + surge) // 2 + 1, replicas + 1))


class Deployment(unittest.TestCase):
    def test_the_surge_counts(self):
        self.assertEqual(safe_expectations('replicas: 5, maxSurge: 0'), [3, 4, 5])
        self.assertEqual(safe_expectations('replicas: 5, maxSurge: 1'), [4, 5])
        self.assertEqual(safe_expectations('replicas: 3, maxSurge: "100%"'), [])
        self.assertEqual(safe_expectations('replicas: 3'), [3])

    def test_a_partition_during_a_rollout_lets_at_most_one_side_bootstrap(self):
        for path in MANIFESTS:
            manifest = re.sub(r'#.*', '', path.read_text())
            expected = int(re.search(r'--bootstrap-expect=(\d+)', manifest)[1])
            self.assertIn(expected, safe_expectations(manifest), path)

    def test_the_guide_has_an_action_for_each_alert(self):
        shipped = re.findall(r'alert: (\w+)', (SOURCE / 'doc/operations/alerts.yml').read_text())
        self.assertCountEqual(re.findall(r'`(Muster\w+)`', (SOURCE / 'doc/guide/failures.md').read_text()), shipped)


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(failed != 0)
