#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that no shipped deployment can bootstrap beside a survivor, and that every alert has an action."""
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

SOURCE = pathlib.Path(__file__).resolve().parents[2] / 'src'
STATEFUL_SET = SOURCE / 'deploy/kubernetes/optional/statefulset.yaml'
MANIFESTS = [SOURCE / 'deploy/kubernetes/deployment.yaml', SOURCE / 'examples/bank/deploy/kubernetes.yaml',
             STATEFUL_SET]
FIXED_MACHINES = [SOURCE / 'deploy/debian/node.toml', SOURCE / 'examples/bank/deploy/bank.toml',
                  SOURCE / 'examples/bank/README.md', SOURCE / 'examples/quota/quota.toml']
UNITS = [SOURCE / 'deploy/debian/muster-tools.muster-node.service', SOURCE / 'examples/bank/deploy/bank.service']


def without_comments(path):
    return re.sub(r'#.*', '', path.read_text())


class Deployment(unittest.TestCase):
    def test_fixed_machines_bootstrap_only_all_together(self):
        for path in FIXED_MACHINES:
            text = path.read_text()
            seeds = re.search(r'(?:seed = |MUSTER_SEED=)(.*)', text)[1].split(',')
            self.assertEqual(re.findall(r'bootstrap-expect[ =]+(\d+)', text), [str(len(seeds))], path)

    def test_only_the_optional_role_grants_leases(self):
        granting = [path.relative_to(SOURCE).as_posix() for path in SOURCE.rglob('*.yaml')
                    if 'leases' in without_comments(path)]
        self.assertEqual(granting, ['deploy/kubernetes/optional/lease-rbac.yaml'])

    def test_pods_bootstrap_only_when_all_pods_of_their_deployment_agree(self):
        for path in MANIFESTS:
            manifest = without_comments(path)
            self.assertEqual(re.findall(r'(?i)\S*bootstrap.*', manifest), ['--bootstrap-expect=all'], path)
            [label] = re.findall(r'template:\s+metadata:\s+labels: {app: (\w+)}', manifest)
            self.assertEqual(re.findall(r'--discovery=(.*)', manifest), [f'kubernetes:app={label}'], path)

    def test_one_apply_creates_all_that_the_pods_need_but_their_secret(self):
        for path, applied in zip(MANIFESTS, [MANIFESTS[0].parent.glob('*.yaml'), [MANIFESTS[1]]]):
            objects = ''.join(map(without_comments, applied))
            [account] = re.findall(r'serviceAccountName: (\S+)', objects)
            for kind in 'ServiceAccount', 'Role', 'RoleBinding':
                self.assertIn(f'kind: {kind}\nmetadata:\n  name: {account}\n', objects, path)
            self.assertRegex(objects, r'resources: \[pods\]\s+verbs: \[list\]', path)
            self.assertNotRegex(objects, '(?i)configmap', path)

    def test_pods_that_cannot_start_block_neither_a_bootstrap_nor_a_drain(self):
        for path in MANIFESTS:
            self.assertRegex(without_comments(path), r'template:\s+metadata:\s+labels: .*\s+'
                                                     r'annotations:\s+muster/unlisted-until-started: "true"')
        for path in SOURCE.rglob('*.yaml'):
            objects = without_comments(path)
            self.assertEqual(objects.count('unhealthyPodEvictionPolicy: AlwaysAllow'),
                             objects.count('kind: PodDisruptionBudget'), path)

    def test_no_probe_kills_a_pod_that_waits_for_its_cluster(self):
        for path in MANIFESTS:
            probes = re.findall(r'(?:startup|liveness)Probe:\s+httpGet: {path: (\S+),', without_comments(path))
            self.assertEqual(probes, ['/alive', '/alive'], path)

    def test_pods_keep_their_previous_secret_until_all_have_the_new_one(self):
        for path in MANIFESTS:
            self.assertIn('- --tls-reload-grace=2m\n', without_comments(path), path)

    def test_the_stateful_set_starts_all_pods_at_once_and_gives_each_a_folder(self):
        manifest = without_comments(STATEFUL_SET)
        self.assertIn('podManagementPolicy: Parallel', manifest)
        [folder] = re.findall(r'--state-directory=(.*)', manifest)
        [claim] = re.findall(r'volumeClaimTemplates:\s+- metadata:\s+name: (.*)', manifest)
        self.assertIn(f'- {{name: {claim}, mountPath: {folder}}}', manifest)

    def test_each_replica_of_the_compose_file_gets_a_folder_that_its_user_owns(self):
        compose, image = (without_comments(SOURCE / 'deploy' / name) for name in ('compose.yaml', 'Containerfile'))
        [folder], [user] = re.findall(r'--state-directory=(.*)', compose), re.findall(r'USER (\d+)', image)
        self.assertEqual(re.findall(r'volumes:.*', compose), [f'volumes: [{folder}]'])
        self.assertIn(f'install -d -o {user} -g {user} {folder}\n', image)

    def test_units_give_the_node_a_folder_of_its_own(self):
        folders = [re.findall(r'(?m)^StateDirectory=(.*)', without_comments(unit)) for unit in UNITS]
        self.assertEqual(folders, [['muster'], ['bank']])

    def test_units_wait_for_the_start_and_have_a_watchdog_that_is_fed(self):
        for unit in map(without_comments, UNITS):
            for line in 'Type=notify', 'Environment=MUSTER_SYSTEMD_NOTIFY=true', 'WatchdogSec=':
                self.assertIn('\n' + line, unit)

    def test_units_restart_after_the_resolver_but_not_after_an_operator_or_invalid_settings(self):
        for unit in map(without_comments, UNITS):
            final = re.search(r'RestartPreventExitStatus=(.*)', unit)[1].split()
            self.assertIn(re.search(r'MUSTER_DOWN_EXIT_CODE=(\d+)', unit)[1], final)
            self.assertIn('2', final)
            self.assertNotIn('4', final)
            self.assertNotIn('ExecStartPre', unit)  # RestartPreventExitStatus does not apply to it

    def test_a_reload_signals_the_node_even_if_the_check_of_its_settings_fails(self):
        for unit in map(without_comments, UNITS):
            start = re.search(r'ExecStart=(.*)', unit)[1]
            reload = re.findall(r'ExecReload=(.*)', unit)
            self.assertEqual(reload, ['/bin/kill -HUP $MAINPID', start + ' --check-config'])

    def test_the_package_is_built_without_reading_the_secret_of_the_compose_file(self):
        [secret] = re.findall(r'(?m)^ +file: (\S+)$', without_comments(SOURCE / 'deploy/compose.yaml'))
        copy = re.search(r'(?s)mkdir -p "\$out/muster"\n(.*?)\ncp -r src/deploy/debian',
                         (SOURCE / 'tools/package').read_text())[1]
        with tempfile.TemporaryDirectory() as folder:
            top = pathlib.Path(folder)
            for name in 'src/deploy', 'include', 'subprojects', 'out/muster':
                (top / name).mkdir(parents=True)
            for name in 'meson.build', 'meson_options.txt', 'src/deploy/compose.yaml':
                (top / name).touch()
            (top / 'src/deploy' / secret).touch(mode=0)
            subprocess.run(['bash', '-eo', 'pipefail', '-c', 'out=out\n' + copy], cwd=top, check=True)
            self.assertEqual([path.name for path in (top / 'out/muster/src/deploy').iterdir()], ['compose.yaml'])

    def test_the_guide_has_an_action_for_each_alert(self):
        shipped = re.findall(r'alert: (\w+)', (SOURCE / 'doc/operations/alerts.yml').read_text())
        self.assertCountEqual(re.findall(r'`(Muster\w+)`', (SOURCE / 'doc/guide/failures.md').read_text()), shipped)


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(failed != 0)
