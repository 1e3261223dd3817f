# Tests every change. A tag such as v1.2.3 also publishes a release: see docs/internals/testing-deployments.md.
name: CI

on:
  push:
    branches: [main]
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]
  pull_request:

permissions:
  contents: read

defaults:
  run:
    shell: bash # with pipefail

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
      - run: make test

  release:
    if: github.ref_type == 'tag'
    needs: test
    runs-on: ubuntu-24.04 # which has skopeo, helm and gh
    timeout-minutes: 60
    permissions:
      contents: write
      packages: write
    env:
      REGISTRY_HOST: ${{ vars.REGISTRY_HOST }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the version comes from the tags
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false # a release is built from the source alone
      - name: Name the registry and the version
        run: |
          : "${REGISTRY_HOST:?set this repository variable to the host of the container registry}"
          echo "IMAGE_REGISTRY=$REGISTRY_HOST/${GITHUB_REPOSITORY_OWNER,,}" >>"$GITHUB_ENV"
          echo "NUMBER=${GITHUB_REF_NAME#v}" >>"$GITHUB_ENV"
      - run: make dist IMAGE_REGISTRY="$IMAGE_REGISTRY"
      - name: Check that the files are intact and have the tag's version
        working-directory: dist
        run: |
          sha256sum --check SHA256SUMS
          ls "chronik_$NUMBER.oci.tar"
      - name: Log in to the registry
        env:
          TOKEN: ${{ github.token }}
        run: |
          skopeo login "$REGISTRY_HOST" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login "$REGISTRY_HOST" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - name: Publish the images, and then the chart that names them
        working-directory: dist
        run: |
          for image in chronik chronik-operator; do
            skopeo copy --all --preserve-digests --digestfile "$RUNNER_TEMP/digest" \
              "oci-archive:${image}_$NUMBER.oci.tar" "docker://$IMAGE_REGISTRY/$image:v$NUMBER"
            echo "- Image: \`$IMAGE_REGISTRY/$image:v$NUMBER@$(cat "$RUNNER_TEMP/digest")\`" >>"$RUNNER_TEMP/notes.md"
          done
          helm push "chronik-$NUMBER.tgz" "oci://$IMAGE_REGISTRY/charts"
          echo "- Chart: \`oci://$IMAGE_REGISTRY/charts/chronik --version $NUMBER\`" >>"$RUNNER_TEMP/notes.md"
      - name: Publish the archives, packages and checksums
        env:
          GH_TOKEN: ${{ github.token }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          echo "- [Changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/v$NUMBER/CHANGELOG.md)" >>"$RUNNER_TEMP/notes.md"
          gh release create "v$NUMBER" dist/* --verify-tag --title "Chronik $NUMBER" \
            --notes-file "$RUNNER_TEMP/notes.md" --prerelease="$PRERELEASE"
