name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

jobs:
  # The tests and the advisories, on the commit that the tag names.
  checks:
    uses: ./.github/workflows/ci.yml
    permissions:
      contents: read

  # This job runs the tools of the build, so it may write nothing.
  build:
    runs-on: ubuntu-latest
    # The image is made of the build machine's packages, and Debian serves both architectures from one source.
    container: node:22-bookworm@sha256:8a34c4ab3ea2c5cd194f07e317b2a8f09461d3c8b05c4e34c8ccd56d56024c4d
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - name: The tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: apt-get update && apt-get install -y --no-install-recommends gcc-aarch64-linux-gnu libc6-dev-arm64-cross rpm
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && make release
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: release
          path: dist/release
          compression-level: 0

  publish:
    needs: [checks, build]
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
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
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
