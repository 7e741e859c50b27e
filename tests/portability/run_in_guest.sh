#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs a command as root in a virtual machine with systemd, and passes on its output and exit status. Needs neither root nor KVM.
#
#   tests/portability/run_in_guest.sh SYSTEM KERNEL CONSOLE_LOG COMMAND FILE..
#
# SYSTEM and KERNEL are folders of unpack_packages.sh. The FILEs go to /test, where the command runs with that folder in its PATH.
# The guest has no network device and no disk. Its clock advances by a nanosecond per instruction and skips idle time, so the
# host's load causes no timeout in it, and waiting is cheap.
set -euo pipefail
[ $# -ge 4 ] || { echo "usage: $0 SYSTEM KERNEL CONSOLE_LOG COMMAND FILE.." >&2; exit 2; }
system=$1 kernel=$2 console=$3 command=$4
shift 4
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
added=$scratch/added
umask 022

add_file() {
    local libraries library folder=usr/lib/x86_64-linux-gnu
    install -D -t "$added/test" "$1"
    libraries=$(ldd "$1" 2>/dev/null | sed -n 's/.* => \(\/.*\) (0x.*/\1/p') || return 0 # not a program
    while read -r library; do
        [ -e "$system/$folder/${library##*/}" ] || install -D -t "$added/$folder" "$library"
    done <<<"$libraries"
}
archive() { (cd "$1" && find . | cpio --quiet --create --format=newc --owner=0:0); }

for file; do add_file "$file"; done
install -D "$(dirname "$0")/guest_init.sh" "$added/init"
find "$kernel" -name 'veth.ko*' -exec cp {} "$added" \;
echo "$command" >"$added/command"
{ archive "$system"; archive "$added"; } >"$scratch/initrd"

# The serial ports carry the kernel's console, the command's output, and its exit status.
qemu-system-x86_64 -nodefaults -nic none -display none -no-reboot -m 2G -cpu Westmere \
    -accel tcg -icount shift=0,sleep=off -rtc clock=vm \
    -serial "file:$console" -serial stdio -serial "file:$scratch/status" \
    -kernel "$kernel"/boot/vmlinuz-* -initrd "$scratch/initrd" \
    -append 'console=ttyS0 loglevel=5 panic=-1 oops=panic mitigations=off cryptomgr.notests init_on_alloc=0 tsc=reliable' </dev/null | cat

if [ ! -s "$scratch/status" ]; then
    echo "The guest ended before its command. The end of $console:"
    tail -n 30 "$console"
    exit 1
fi
exit "$(tr -dc 0-9 <"$scratch/status")"
