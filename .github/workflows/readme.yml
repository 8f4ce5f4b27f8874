# Runs the README's two commands as an ordinary user of a minimal Debian 13. test/debian/workflow.sh runs the same
# steps without GitHub, so they use none of its variables or expressions.
name: The README's commands

on: [push, pull_request, workflow_dispatch]

permissions:
  contents: read

jobs:
  newcomer:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container:
      image: debian:13
      # The container's own first process would not collect the ended processes that the tests wait for.
      options: --init
    steps:
      - name: Install git, make and sudo, and add an ordinary user
        run: |
          apt-get -qq update
          DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends ca-certificates git make sudo
          useradd --create-home newcomer
          echo 'newcomer ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/newcomer

      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false

      - name: Give the user the clone
        run: |
          cp -a . /home/newcomer/coracle
          chown -R newcomer: /home/newcomer/coracle

      - name: make demo
        run: su --login newcomer --command 'export YES=1 CORACLE_WERROR=ON; cd coracle && make demo' </dev/null

      - name: make test
        run: su --login newcomer --command 'export YES=1 CORACLE_WERROR=ON; cd coracle && make test' </dev/null
