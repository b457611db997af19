# Attaches the wheel, the archive and the Debian packages to the release of a tag.
# It also publishes the wheel to PyPI, if the repository is set up as CONTRIBUTING.md says.
# A run that is started by hand builds and tests the packages, and publishes nothing.
name: release

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  portable:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    # The arm64 packages are untested: they have never been built. A failure only leaves them out.
    continue-on-error: ${{ endsWith(matrix.os, '-arm') }}
    timeout-minutes: 45
    # Ubuntu's copy of the Debian keyring may lack the keys of Debian 13. The roots need mounts.
    container:
      image: debian:13
      options: --privileged
    env:
      BULLSEYE_MIRROR: ${{ vars.BULLSEYE_MIRROR }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: scripts/prepare portable && scripts/package --portable
      - name: Check that the tag is the wheel's version
        if: github.ref_type == 'tag'
        run: ls build/package/divvy_gpu-"${GITHUB_REF_NAME#v}"-*.whl
      - run: tests/long/portable build/package
      - uses: actions/upload-artifact@v6
        with:
          name: portable-${{ matrix.os }}
          path: |
            build/package/*.whl
            build/package/*.tar.gz
          if-no-files-found: error

  deb:
    strategy:
      matrix:
        ubuntu: ['22.04', '24.04']
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    # GitHub retires the runners of an Ubuntu release while servers still use that release.
    container: ubuntu:${{ matrix.ubuntu }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: scripts/prepare package && scripts/package
      - run: DEBIAN_FRONTEND=noninteractive apt-get install -y ./build/package/divvy_*.deb && divvy version
      - name: Add the system to the file names
        run: for file in build/package/*.deb; do mv "$file" "${file%.deb}_ubuntu-${{ matrix.ubuntu }}.deb"; done
      - uses: actions/upload-artifact@v6
        with:
          name: ubuntu-${{ matrix.ubuntu }}
          path: build/package/*.deb
          if-no-files-found: error

  # Only this job and the next can write, and they run no code from the repository.
  attach:
    needs: [portable, deb]
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v7
        with:
          merge-multiple: true
      - run: sha256sum -- *.whl *.tar.gz *.deb >SHA256SUMS
      # An immutable release accepts no files after it is published, so it is created with its files.
      - run: |
          if gh release view "$GITHUB_REF_NAME"; then
            gh release upload "$GITHUB_REF_NAME" --clobber ./*
          else
            gh release create "$GITHUB_REF_NAME" --verify-tag --notes '' ./*
          fi

  pypi:
    needs: attach
    if: vars.PUBLISH_TO_PYPI == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          pattern: portable-*
          merge-multiple: true
      # PyPI would take the archive for a source distribution.
      - run: mkdir dist && mv ./*.whl dist
      - uses: pypa/gh-action-pypi-publish@release/v1
