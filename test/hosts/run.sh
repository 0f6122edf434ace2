#!/usr/bin/env bash
# Prepares what needs the network, and then runs the tests without it. The arguments go to the test. KBROKER and OLD may name ready
# binaries of this tree and of 0.7.0.
set -euo pipefail
umask 022
cd "$(dirname "$0")/../.."
# shellcheck source=test/containers/debian.sh
. test/containers/debian.sh

if [[ $EUID != 0 || $(uname -sm) != 'Linux x86_64' ]] || ! cgroups=$(findmnt -fnt cgroup2 -o TARGET); then
  echo 'make hosts needs root, Linux on amd64 and a mounted cgroup2 file system' >&2
  exit 1
fi
install_packages debootstrap debian-archive-keyring iproute2 procps rpm

cache=${XDG_CACHE_HOME:-$HOME/.cache}/kbroker-hosts
mkdir -p "$cache"
work=$(mktemp -d)
cgroup=$(mktemp -d "$cgroups/kbroker-hosts.XXXXXX")
trap 'rm -rf --one-file-system "$work"; find "$cgroup" -depth -type d -delete' EXIT

(
  flock 9
  if [[ ! -d $cache/bookworm ]]; then
    rm -rf "$cache/unfinished"
    unshare --mount debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus,sudo,openssl,needrestart \
      bookworm "$cache/unfinished"
    mv "$cache/unfinished" "$cache/bookworm"
  fi
  package() { # version, commit, binary
    if [[ ! -f $cache/kbroker_$1_amd64.deb ]]; then
      git archive --prefix="$1/" "$2" | tar -C "$work" -x
      make -C "$work/$1" dist VERSION="$1" TARGETS=linux/amd64 BINARY="$3"
      mv "$work/$1"/bin/dist/*.deb "$cache"
    fi
  }
  package 0.7.0 0335173225f0e27ce595f812f066457426f970ca "${OLD:-}"
  package 0.10.0 233696a40daf118321af8b9fca1d8cde2db2188f ""
) 9>"$cache/lock"
make dist TARGETS=linux/amd64 BINARY="${KBROKER:-}"

cd test/hosts
"${GO:-go}" test -c -o "$work/hosts.test"
"$work/hosts.test" -hosts.download
# `ip netns` keeps its names in /run.
TMPDIR=$work unshare --net --pid --kill-child --mount-proc sh -c 'mount -t tmpfs tmpfs /run && "$@"' sh \
  "$work/hosts.test" -test.v -test.timeout 1h -hosts.cache "$cache" -hosts.cgroup "$cgroup" "$@"
