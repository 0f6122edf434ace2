#!/usr/bin/env bash
# Runs a command on Linux with an overlay that makes Go compile the files and branches that macOS gets. The kernel, the file system
# and the standard library remain those of Linux.
#
#   test/hosts/macos.sh make test
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The tools below test run on the real system. The variants of stat and suspended for macOS use names that Linux lacks.
unchanged=(':!test' ':!*/stat_linux.go' ':!*/suspended_*')
constraint='^//go:build !\(?linux'
comparison='(runtime\.GOOS [!=]=) "linux"'

entries=()
while read -r file; do
  entries+=("\"$PWD/$file\": \"\"")
done < <(git ls-files -- '*_linux.go' '*_linux_test.go' "${unchanged[@]}")
while read -r file; do
  copy=$work/${#entries[@]}.go
  sed -E -e "s,$constraint.*,," -e "s/$comparison/\1 \"no system\"/g" "$file" >"$copy"
  entries+=("\"$PWD/$file\": \"$copy\"")
done < <(git grep -lE -e "$constraint" -e "$comparison" -- '*.go' "${unchanged[@]}")
(IFS=, && echo "{\"Replace\": {${entries[*]}}}") >"$work/overlay.json"

export GOFLAGS="${GOFLAGS:-} -overlay=$work/overlay.json"
if [[ $("${GO:-go}" list -f '{{.GoFiles}}' ./internal/base/netio) != *sender_other.go* ]]; then
  echo 'the overlay has no effect; run this in a git checkout' >&2
  exit 1
fi
"$@"
