name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

jobs:
  # This job runs the tools of the build, so it may write nothing.
  build:
    runs-on: ubuntu-latest
    # The image is made of the build machine's packages, and Debian serves both architectures from one source.
    container: node:22-bookworm
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: The tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: apt-get update && apt-get install -y --no-install-recommends gcc-aarch64-linux-gnu libc6-dev-arm64-cross rpm
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && make release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: dist/release
          compression-level: 0

  publish:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
      # The host of this repository's package registry.
      REGISTRY: ${{ vars.IMAGE_REGISTRY }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - name: The image
        run: |
          : "${REGISTRY:?set the variable IMAGE_REGISTRY of the repository}"
          version=${GITHUB_REF_NAME#v}
          skopeo login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY" <<< "$GH_TOKEN"
          skopeo copy --all --preserve-digests "oci-archive:sherd-$version-image.tar" "docker://$REGISTRY/${GH_REPO,,}:$version"
      - name: The files
        run: |
          is_prerelease=false
          if [[ $GITHUB_REF_NAME = *-* ]]; then is_prerelease=true; fi
          gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$is_prerelease" --title "sherd ${GITHUB_REF_NAME#v}" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)." ./*
