name: Nightly

on:
  schedule:
    - cron: '23 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - id: list
        shell: bash
        run: npm run --silent parts -- --list nightly | jq -r '"parts=\(map(.name))"' >>"$GITHUB_OUTPUT"

  part:
    needs: list
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 135
    env:
      PART: ${{ matrix.part }}
      TRUNKLINE_TEST_DOCKER_HOST: unix:///var/run/docker.sock
      # Without root, these skip the tests that drop packets, fill a volume or cut its power.
      AS_ROOT: ${{ matrix.part == 'cluster-network' || matrix.part == 'cluster-faults' || matrix.part == 'power-cuts' }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests build the releases from the history.
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          cache: npm
      - uses: mamba-org/setup-micromamba@v2
      - run: npm ci
      - if: env.AS_ROOT == 'false'
        run: npm run parts -- --install "$PART"
      - if: env.AS_ROOT == 'true'
        run: sudo env "PATH=$PATH" npm run parts -- --install "$PART"
