#!/usr/bin/env bash
# Packages ready binaries: an archive for each, deb and rpm for Linux, the Helm chart, and checksums. `make dist` runs it from
# the root of the repository. One of the binaries must be for this machine.
#
#   package.sh VERSION OUTPUT-DIRECTORY OS/ARCH=BINARY...
set -euo pipefail
umask 022

fail() { echo "package.sh: $*" >&2; exit 1; }
[ $# -ge 3 ] || fail "usage: package.sh VERSION OUTPUT-DIRECTORY OS/ARCH=BINARY..."
for tool in dpkg-deb rpmbuild sha256sum; do
  command -v $tool >/dev/null || fail "$tool is missing; on Debian, run: apt-get install dpkg rpm coreutils"
done

here=$(cd "$(dirname "$0")" && pwd)
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH
version=$1
package_version=$("$here/version.sh" "$version")
mkdir -p "$2"
out=$(cd "$2" && pwd)
shift 2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

summary="Kafka-compatible broker in one binary"
description="kbroker serves Kafka clients, alone or as a cluster, and includes its own tools."

# pack DIRECTORY FILE archives a directory of $work. The same input gives the same bytes.
pack() {
  tar -C "$work" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -cf - "$1" | gzip -n >"$out/$2"
}

# link_scripts DIRECTORY TARGET links the names of Kafka's scripts to the binary.
link_scripts() {
  mkdir -p "$1"
  for script in "$work"/scripts/*; do ln -s "$2" "$1/${script##*/}"; done
}

# The licenses of Go and of the linked modules require that their texts accompany a binary.
third_party_licenses() {
  {
    echo "Go $(go env GOROOT)"
    go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}' ./cmd/kbroker | LC_ALL=C sort -u
  } | while read -r module dir; do
    for file in "$dir"/{LICEN[CS]E,COPYING,NOTICE}*; do
      if [ -f "$file" ]; then printf '\n== %s\n\n' "$module" && cat "$file"; fi
    done
  done
}

build_archive() {
  local name=kbroker-$version-$os-$arch
  cp -R "$work/doc" "$work/$name"
  install -D "$binary" "$work/$name/bin/kbroker"
  link_scripts "$work/$name/bin" kbroker
  pack "$name" "$name.tar.gz"
}

# stage fills $root with the files that deb and rpm share.
stage() {
  install -D "$binary" "$root/usr/bin/kbroker"
  install -Dm644 "$here/linux/server.properties" "$root/etc/kbroker/server.properties"
  install -Dm644 "$here/linux/kbroker.service" "$root/usr/lib/systemd/system/kbroker.service"
  install -Dm644 "$here/linux/sysusers.conf" "$root/usr/lib/sysusers.d/kbroker.conf"
  install -Dm644 "$here/linux/tmpfiles.conf" "$root/usr/lib/tmpfiles.d/kbroker.conf"
  install -Dm644 "$here/linux/needrestart.conf" "$root/etc/needrestart/conf.d/kbroker.conf"
  install -D -t "$root/usr/lib/kbroker" "$here"/linux/{prepare-directories,keep-private-tmp}
  link_scripts "$root/usr/lib/kbroker/bin" ../../../bin/kbroker
  mkdir -p "$root"/usr/share/{doc,bash-completion/completions}
  cp -R "$work/doc" "$root/usr/share/doc/kbroker"
  "$native" completion bash >"$root/usr/share/bash-completion/completions/kbroker"
}

build_rpm() {
  local machine=${arch/amd64/x86_64}
  rpmbuild -bb --quiet --target "${machine/arm64/aarch64}-linux" --dbpath "$work/rpmdb" "$here/linux/kbroker.spec" \
    -D "_topdir $work/rpm" -D "_rpmdir $out" -D "_sourcedir $here/linux" -D "staged $root" \
    -D "package_version $package_version" -D "package_summary $summary" -D "package_description $description" >/dev/null
}

build_deb() {
  install -D -t "$root/DEBIAN" "$here"/linux/{preinst,postinst,prerm,postrm}
  cp LICENSE "$root/usr/share/doc/kbroker/copyright"
  # Everybody edits this file. As a conffile, it would stop an upgrade with a question whenever ours changes, so postinst copies it.
  mv "$root/etc/kbroker/server.properties" "$root/usr/lib/kbroker/"
  echo /etc/needrestart/conf.d/kbroker.conf >"$root/DEBIAN/conffiles"
  cat >"$root/DEBIAN/control" <<END
Package: kbroker
Version: $package_version
Architecture: $arch
Maintainer: ${MAINTAINER:-unspecified}
Installed-Size: $(du -sk --apparent-size "$root" | cut -f1)
Depends: systemd | systemd-sysusers, systemd | systemd-tmpfiles
Section: net
Priority: optional
Description: $summary
 $description
END
  dpkg-deb --root-owner-group -Zgzip -z6 --build "$root" "$out" >/dev/null
}

build_chart() {
  local semver=${package_version/\~/-}
  cp -RL "$here/chart" "$work/kbroker"
  sed -i -e "s/^version:.*/version: $semver/" -e "s/^appVersion:.*/appVersion: \"$version\"/" "$work/kbroker/Chart.yaml"
  if [ -n "${IMAGE_REPOSITORY:-}" ]; then # The chart of a release names the published image.
    sed -i -e '/^  # Push the result of/d' -e "s|^  repository: kbroker$|  repository: $IMAGE_REPOSITORY|" "$work/kbroker/values.yaml"
  fi
  pack kbroker "kbroker-$semver.tgz"
}

host=$(go env GOHOSTOS)/$(go env GOHOSTARCH) native=
for target; do
  if [ "${target%%=*}" = "$host" ]; then native=$(realpath "${target#*=}"); fi
done
[ -x "$native" ] || fail "no binary for this machine: TARGETS must include $host"
mkdir "$work/doc" "$work/scripts"
"$native" kafka-scripts link "$work/scripts" >/dev/null
cp -R LICENSE README.md CHANGELOG.md docs "$work/doc"
rm "$work/doc/docs/doc.go"
# The manual links to reports, formats and stories that are kept beside their code. The other links that match are within docs.
grep -rohE '\]\((\.\./)+[a-z][^)#]*\.(md|txt)' docs | sed -E 's|^\]\((\.\./)+||' | sort -u | while read -r file; do
  if [ -f "$file" ]; then install -D -m 644 "$file" "$work/doc/$file"; fi
done
third_party_licenses >"$work/doc/THIRD-PARTY-LICENSES"

for target; do
  system=${target%%=*} binary=${target#*=}
  os=${system%/*} arch=${system#*/}
  build_archive
  if [ "$os" = linux ]; then
    root=$work/root-$arch
    stage
    build_rpm
    build_deb
  fi
done
build_chart
cd "$out"
sha256sum kbroker* | tee SHA256SUMS
