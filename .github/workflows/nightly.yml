name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "suites=$(grep '^[a-z]' test/nightly/suites.txt | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"
  suite:
    needs: list
    env:
      DAY: ${{ github.run_number }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.list.outputs.suites) }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the releases are built from the history
          persist-credentials: false
      - uses: ./.github/actions/tools
      - if: matrix.target == 'kubernetes'
        uses: ./.github/actions/kind
      - if: startsWith(matrix.target, 'chaos') || startsWith(matrix.target, 'ordinary')
        name: Install what makes a node sick
        run: sudo apt-get update -q && sudo apt-get install -qy --no-install-recommends nftables strace
      - if: matrix.target == 'arm64'
        name: Install the emulator
        run: sudo apt-get update -q && sudo apt-get install -qy --no-install-recommends qemu-user
      - if: contains(matrix.target, 'firefox-esr')
        name: Install Firefox ESR, which Ubuntu's own archive lacks
        run: sudo add-apt-repository -y ppa:mozillateam/ppa && sudo apt-get install -qy --no-install-recommends firefox-esr
      - if: matrix.target == 'scale'
        name: Make room for 25 GB of logs
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup
      - uses: ./.github/actions/as-root
        with:
          run: make ${{ matrix.target }}
          cache: faults
