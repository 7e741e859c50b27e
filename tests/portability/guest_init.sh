#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The first process of a guest of run_in_guest.sh. It completes the unpacked system and becomes systemd, which calls it again
# to run the command.
set -eu
export PATH=/usr/sbin:/usr/bin:/test

if [ "${1:-}" = --command ]; then
    trap 'busybox reboot -f' EXIT
    cd /test
    stty -F /dev/ttyS1 raw 115200
    # Closing a serial port waits until its output has been sent.
    { bash /command 2>&1 && status=0 || status=$?; echo "$status" >/dev/ttyS2; } | cat >/dev/ttyS1
    exit
fi

insmod /veth.ko*
printf '%s localhost\n' 127.0.0.1 ::1 >/etc/hosts
: >/etc/machine-id
cat >/etc/systemd/system/command.service <<UNIT
[Service]
ExecStart=/init --command
LimitNOFILE=65536
IgnoreSIGPIPE=no
UNIT

# The sandbox of a unit replaces its root, which Linux refuses for the initial file system.
mkdir /system
busybox mount --bind / /system
cd /system
busybox mount --move . /
exec chroot . /lib/systemd/systemd --unit=command.service
