name: Nightly

on:
  schedule:
    - cron: "17 21 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        include:
          - target: nightly
          - target: fuzz
            args: --seconds 1800
          - target: swarm
          - target: soak
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # Debian with git, make and npm. The tests create network namespaces and mount file systems.
    container:
      image: node:26-bookworm
      options: --privileged --init --shm-size=1g
    env: # the checkout belongs to another user
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the upgrade tests run earlier releases
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          micromamba-root-path: /opt/conda
          environment-name: edge
          create-args: python=3.14
      - run: make tools ${{ matrix.target }}
        env:
          ARGS: ${{ matrix.args }}
          PYTHON: /opt/conda/envs/edge/bin/python
