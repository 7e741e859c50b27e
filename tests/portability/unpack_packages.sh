#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Unpacks Debian packages and their dependencies into a folder. Installs nothing, runs none of their scripts, and needs no root.
#
#   tests/portability/unpack_packages.sh FOLDER SUITE ARCHITECTURE PACKAGE..
#
# A folder that was made with the same arguments is kept. Delete it to get newer versions.
set -euo pipefail
[ $# -ge 4 ] || { echo "usage: $0 FOLDER SUITE ARCHITECTURE PACKAGE.." >&2; exit 2; }
folder=$(realpath -m "$1") suite=$2 architecture=$3
wanted=${*:2}
shift 3
[ "$(cat "$folder/.packages" 2>/dev/null)" != "$wanted" ] || exit 0
mirror=$("$(dirname "$0")/fresh_root.sh" --mirror)

state=$(mktemp -d)
trap 'rm -rf "$state"' EXIT
mkdir -p "$state"/{lists,archives}/partial
: >"$state/status"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror:?set MUSTER_MIRROR} $suite main" >"$state/sources.list"
cat >"$state/apt.conf" <<CONF
Dir { State "$state"; State::status "$state/status"; Cache "$state"; Etc::SourceList "$state/sources.list"; Etc::SourceParts "-"; };
APT { Architecture "$architecture"; Architectures "$architecture"; Install-Recommends "false"; Sandbox::User "$(id -un)"; };
Acquire { Languages "none"; Retries "3"; };
#clear APT::Update;
CONF
apt-get -c "$state/apt.conf" -qq --error-on=any update
apt-get -c "$state/apt.conf" -qq --download-only install "$@"

rm -rf --one-file-system "$folder"
for name in bin sbin lib lib64; do
    mkdir -p "$folder/usr/$name"
    ln -s "usr/$name" "$folder/$name"
done
for package in "$state"/archives/*.deb; do
    dpkg-deb --fsys-tarfile "$package" |
        tar -x --keep-directory-symlink --no-same-owner --exclude=./usr/share/{doc,info,locale,man} --exclude=gconv -C "$folder"
done
# A linker would follow absolute links to the host's libraries.
find "$folder" -name '*.so*' -lname '/*' | while read -r link; do
    ln -sfnr "$folder$(readlink "$link")" "$link"
done
echo "$wanted" >"$folder/.packages"
