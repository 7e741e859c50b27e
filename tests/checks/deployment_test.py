#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that no shipped deployment can bootstrap beside a survivor, and that every alert has an action."""
import pathlib
import re
import sys
import unittest

SOURCE = pathlib.Path(__file__).resolve().parents[2] / 'src'
MANIFESTS = [SOURCE / 'deploy/kubernetes/deployment.yaml', SOURCE / 'examples/bank/deploy/kubernetes.yaml']
FIXED_MACHINES = [SOURCE / 'deploy/debian/node.toml', SOURCE / 'examples/bank/deploy/bank.toml',
                  SOURCE / 'doc/guide/production.md', SOURCE / 'examples/bank/README.md']


class Deployment(unittest.TestCase):
    def test_fixed_machines_bootstrap_only_all_together(self):
        for path in FIXED_MACHINES:
            text = path.read_text()
            seeds = re.search(r'(?:seed = |MUSTER_SEED=)(.*)', text)[1].split(',')
            self.assertEqual(re.findall(r'bootstrap-expect[ =]+(\d+)', text), [str(len(seeds))], path)

    def test_pods_only_join_unless_an_optional_config_map_overrides_that(self):
        for path in MANIFESTS:
            manifest = re.sub(r'#.*', '', path.read_text())
            self.assertEqual(re.findall(r'(?i)\S*bootstrap.*', manifest), ['MUSTER_NO_BOOTSTRAP: "true"'], path)
            [name] = re.findall(r'kind: ConfigMap\s+metadata:\s+name: (\S+)', manifest)
            self.assertEqual(re.findall(r'configMapRef: {name: (.*)}', manifest),
                             [name, f'{name}-cold-start, optional: true'], path)

    def test_a_cold_start_expects_all_replicas(self):
        for path, steps in zip(MANIFESTS, [SOURCE / 'doc/operations/deployment.md', MANIFESTS[1]]):
            replicas = re.search(r'replicas: (\d+)', path.read_text())[1]
            self.assertEqual(re.findall(r'MUSTER_BOOTSTRAP_EXPECT=(\d+)', steps.read_text()), [replicas], path)

    def test_the_guide_has_an_action_for_each_alert(self):
        shipped = re.findall(r'alert: (\w+)', (SOURCE / 'doc/operations/alerts.yml').read_text())
        self.assertCountEqual(re.findall(r'`(Muster\w+)`', (SOURCE / 'doc/guide/failures.md').read_text()), shipped)


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(failed != 0)
