#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs jobs one after another on the CPU time that nothing else wants. ahead.sh is the other side.

    idle_jobs.py PARENT FOLDER JOB[,JOB..] COMMAND..

A job is `COMMAND.. JOB`, with its output in FOLDER/JOB.log. It is stopped or skipped once FOLDER/JOB.stop exists, or
the process PARENT has ended. FOLDER/JOB.lock is locked for as long as any process of the job lives.
FOLDER/JOB.cpu then has the CPU seconds that the job has used.
"""
import contextlib
import ctypes
import fcntl
import os
import pathlib
import signal
import subprocess
import sys
import time

PR_SET_CHILD_SUBREAPER = 36
POLL_SECONDS = 0.05


def become_idle():
    """Linux may first divide the CPU between sessions, whatever the priority of their processes (sched(7))."""
    os.setsid()
    autogroup = pathlib.Path('/proc/self/autogroup')
    while autogroup.exists():
        try:
            autogroup.write_text('19')
            break
        except BlockingIOError:  # the kernel limits the rate of such changes
            time.sleep(POLL_SECONDS)
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))


def cpu_seconds_of_jobs():
    times = os.times()
    return times.children_user + times.children_system


def run(command, log, is_stopped):
    started, cpu_before = time.monotonic(), cpu_seconds_of_jobs()
    with log.open('w') as output:
        job = subprocess.Popen(command, stdout=output, stderr=output, preexec_fn=os.setpgrp)
        # Without reaping it, so that the id of its group stays in use.
        while not (ended := os.waitid(os.P_PID, job.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)) and not is_stopped():
            time.sleep(POLL_SECONDS)
        os.killpg(job.pid, signal.SIGTERM)
        with contextlib.suppress(ChildProcessError):
            while True:
                os.wait()
        print(f'\n{"ended" if ended else "stopped"} after {time.monotonic() - started:.0f} s', file=output)
    log.with_suffix('.cpu').write_text(f'{cpu_seconds_of_jobs() - cpu_before:.0f}\n')


def main(parent, folder, jobs, *command):
    become_idle()  # if that fails, no job may run
    # ninja outlives the shell that started it, while it ends its compilers.
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        sys.exit('cannot adopt the processes of the jobs')
    for job in jobs.split(','):
        path = pathlib.Path(folder, job)

        def is_stopped():
            return os.getppid() != int(parent) or path.with_suffix('.stop').exists()

        with path.with_suffix('.lock').open('w') as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not is_stopped():
                run([*command, job], path.with_suffix('.log'), is_stopped)
    # If this process ended first, its parent would count the CPU time of all jobs a second time.
    while os.getppid() == int(parent):
        time.sleep(POLL_SECONDS)


if __name__ == '__main__':
    main(*sys.argv[1:])
