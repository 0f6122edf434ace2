#!/usr/bin/env bash
# Turns the output of `git describe` into a version that dpkg and rpm sort in the order of history:
#
#   v1.2.0-rc.1  1.2.0~rc.1      v1.2.0-4-gabc  1.2.0+4.gabc      abc  0.0.0+SOURCE_DATE_EPOCH.abc
set -euo pipefail

if [[ ! $1 =~ ^[A-Za-z0-9]+([.-][A-Za-z0-9]+)*$ ]]; then
  echo "version '$1' may hold only letters, digits, dots and dashes, like v1.2.0" >&2
  exit 1
elif [[ $1 =~ ^v?[0-9]+\.[0-9]+\.[0-9]+(-|$) ]]; then
  sed -E -e 's/^v//' -e 's/-([0-9]+-g[0-9a-f]+(-dirty)?|dirty)$/+\1/' -e 's/^([0-9.]+)-/\1~/' -e 's/-/./g' <<<"$1"
else
  echo "0.0.0+$SOURCE_DATE_EPOCH.${1//-/.}"
fi
