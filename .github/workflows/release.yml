# A tag like v1.2.3 gets a draft release with the files of packages/release for both architectures.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check that the tag is the version of the programs
        run: |
          if ! grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml; then
            echo "::error::Cargo.toml has another version than the tag $GITHUB_REF_NAME"
            exit 1
          fi
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - name: Install the tools
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends debhelper
          rustup toolchain install
      - name: Build the files
        run: packages/release --out "$RUNNER_TEMP/release"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.architecture }}
          path: ${{ runner.temp }}/release
          compression-level: 0
          if-no-files-found: error

  draft:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
      # Both jobs have made the chart. The check fails if their copies differ.
      - name: Join the files of both architectures
        run: |
          mkdir release
          cp amd64/* release
          cp arm64/* release
          sort --unique amd64/SHA256SUMS arm64/SHA256SUMS >release/SHA256SUMS
          cd release
          sha256sum --check SHA256SUMS
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" release/* --draft --verify-tag \
            --title "Walrus ${GITHUB_REF_NAME#v}" --notes "CHANGELOG.md, in each archive of the programs, lists the changes."
