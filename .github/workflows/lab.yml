# Covers what no test does: a lab on Ubuntu, with components from the official download servers.
# Checked with actionlint. This workflow has not run on GitHub.
name: Lab on Ubuntu

on:
  schedule:
    - cron: "23 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  drill:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      # Without this package, quorate unpacks Debian's keys in a private directory. If the cache is
      # readable by all, mmdebstrap runs apt as the user _apt, who cannot read them (NO_PUBKEY).
      # For the same reason, leave QUORATE_CACHE unset: the default is in the home of root.
      - name: Install Debian's archive keys
        run: |
          sudo apt-get update
          sudo apt-get install --yes debian-archive-keyring

      # With the default source, quorate would compile what it fails to download.
      - name: Build the cluster
        timeout-minutes: 30
        run: sudo --set-home ./quorate up --source releases --plain

      - name: Run a quick drill
        timeout-minutes: 25
        run: sudo --set-home ./quorate drill --quick --plain --out "$RUNNER_TEMP/results/drill"

      - name: Write a report
        if: failure()
        timeout-minutes: 5
        run: |
          sudo mkdir -p "$RUNNER_TEMP/results"
          sudo --set-home ./quorate report --to "$RUNNER_TEMP/results/report.tar.gz"

      - name: Make the results readable
        if: ${{ !cancelled() }}
        run: sudo chown -R "$USER" "$RUNNER_TEMP/results"

      - uses: actions/upload-artifact@v5
        if: ${{ !cancelled() }}
        with:
          name: results
          path: ${{ runner.temp }}/results
          retention-days: 14

      - name: Delete the cluster
        if: ${{ !cancelled() }}
        run: sudo --set-home ./quorate down --plain
