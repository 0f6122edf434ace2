name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the releases are built from the history
          persist-credentials: false
      - uses: ./.github/actions/tools
      - run: make release VERSION="$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
          MAINTAINER: ${{ vars.MAINTAINER }}
