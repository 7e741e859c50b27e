#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests src/tools/build_jobs with the /proc and /sys of other machines, which have 16 cores."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

PROGRAM = pathlib.Path(__file__).resolve().parents[2] / 'src/tools/build_jobs'
GIB = 1 << 30


class BuildJobs(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.root = pathlib.Path(scratch.name)
        self.write({'bin/nproc': '#!/bin/sh\necho 16'})
        (self.root / 'bin/nproc').chmod(0o755)
        self.set_available(128)

    def write(self, files):
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(f'{text}\n')

    def set_available(self, gib):
        self.write({'proc/meminfo': f'MemTotal: {256 << 20} kB\nMemFree: 1 kB\nMemAvailable:   {gib << 20} kB'})

    def run_program(self, *arguments, **variables):
        return subprocess.run([PROGRAM, '--root', self.root, *arguments], capture_output=True, text=True,
                              env={'PATH': f'{self.root}/bin:{os.environ["PATH"]}', **variables})

    def expect(self, cpus, compilers, spare, **variables):
        runs = [self.run_program(*arguments, **variables) for arguments in (['--cpus'], [], ['--spare'])]
        self.assertEqual([run.stdout + run.stderr for run in runs], [f'{cpus}\n', f'{compilers}\n', f'{spare}\n'])

    def test_both_builds_together_fit_into_the_available_memory(self):
        for gib, compilers, spare in (128, 16, 16), (40, 16, 4), (8, 4, 0), (1, 1, 0):
            self.set_available(gib)
            self.expect(16, compilers, spare)

    def test_fewer_large_compilers_fit(self):
        self.set_available(8)
        self.assertEqual(self.run_program('4096').stdout, '2\n')

    def test_the_lowest_limit_of_a_v2_group_and_its_parents_applies(self):
        self.write({'proc/self/cgroup': '0::/pod/app',
                    'proc/self/mountinfo': '30 20 0:26 / /sys/cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate',
                    'sys/cg/pod/app/cpu.max': 'max 100000', 'sys/cg/pod/app/memory.max': 'max'})
        self.expect(16, 16, 16)
        self.write({'sys/cg/pod/cpu.max': '450000 100000', 'sys/cg/cpu.max': '800000 100000'})
        self.expect(5, 5, 5)
        self.write({'sys/cg/memory.max': 10 * GIB,
                    'sys/cg/memory.stat': f'anon {2 * GIB}\nfile {7 * GIB}\nshmem {2 * GIB}\nanon_thp {GIB}'})
        self.expect(5, 3, 0)
        self.write({'sys/cg/pod/app/memory.high': 4 * GIB})
        self.expect(5, 2, 0)

    def test_the_limits_of_v1_apply_in_a_container_that_sees_a_part_of_the_hierarchy(self):
        self.write({'proc/self/cgroup': '4:memory:/docker/a/job\n2:cpu,cpuacct:/docker/a\n0::/',
                    'proc/self/mountinfo': '31 20 0:27 /docker/a /sys/cpu ro - cgroup cgroup rw,cpu,cpuacct\n'
                                           '32 20 0:28 /docker/a /sys/memory ro - cgroup cgroup rw,memory',
                    'sys/cpu/cpu.cfs_quota_us': -1, 'sys/cpu/cpu.cfs_period_us': 100000,
                    'sys/memory/memory.limit_in_bytes': 9223372036854771712})
        self.expect(16, 16, 16)
        self.write({'sys/cpu/cpu.cfs_quota_us': 600000, 'sys/memory/job/memory.limit_in_bytes': 8 * GIB,
                    'sys/memory/job/memory.stat': f'rss {GIB}\ntotal_cache {5 * GIB}\ntotal_rss {2 * GIB}'})
        self.expect(6, 3, 0)

    def test_the_affinity_applies_and_the_variables_of_openmp_do_not(self):
        (self.root / 'bin/nproc').unlink()
        (self.root / 'bin/nproc').symlink_to(shutil.which('nproc', path=os.defpath) or shutil.which('nproc'))
        allowed = os.sched_getaffinity(0)
        self.addCleanup(os.sched_setaffinity, 0, allowed)
        os.sched_setaffinity(0, {min(allowed)})
        self.expect(1, 1, 1, OMP_NUM_THREADS='8')

    def test_the_caller_can_only_lower_the_number(self):
        self.expect(16, 3, 3, BUILD_JOBS_MAX='3')
        self.expect(16, 16, 16, BUILD_JOBS_MAX='99')

    def test_bad_input_is_refused(self):
        for run in self.run_program('0'), self.run_program('--cores'), self.run_program(BUILD_JOBS_MAX='many'):
            self.assertEqual((run.returncode, run.stdout), (2, ''))


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(failed != 0)
