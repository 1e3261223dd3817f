# Tests every change with `make test-all`. Every night, and for a tag such as v1.2.3, it runs the targets of `make test-release`
# too. If all of them pass for a tag, it publishes a release: see docs/internals/testing-deployments.md.
name: CI

on:
  push:
    branches: [main]
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash # with pipefail

jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      targets: ${{ steps.plan.outputs.targets }}
      seed: ${{ steps.plan.outputs.seed }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: plan
        env:
          ALL: ${{ (github.ref_type == 'tag' || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '1' || '' }}
        run: | # a change is tested with seed 1, so that only the change can turn its run red
          jobs=$(make -s --eval 'jobs: ; @echo test-all $(if $(ALL),$(RELEASE_TESTS))' jobs)
          echo "targets=$(echo "$jobs" | jq -Rc 'split(" ")')" | tee -a "$GITHUB_OUTPUT"
          echo "seed=$((ALL ? GITHUB_RUN_ID : 1))" | tee -a "$GITHUB_OUTPUT"

  test:
    needs: plan
    name: ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.plan.outputs.targets) }}
    env:
      TARGET: ${{ matrix.target }}
      CHRONIK_SEED: ${{ needs.plan.outputs.seed }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # apidiff and the upgrade tests check out earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - uses: actions/setup-python@v6 # reads .python-version
      - uses: mamba-org/setup-micromamba@v2
        if: contains(fromJSON('["test-all", "differential", "bucket-test", "kube-test"]'), matrix.target)
      - name: Install what the deployment tests need
        if: contains(fromJSON('["compose-test", "testcontainers", "dist-test", "kube-test"]'), matrix.target)
        run: |
          sudo apt-get update -q
          sudo apt-get install -y -q docker-compose containernetworking-plugins debootstrap debian-archive-keyring \
            systemd-container rpm umoci mandoc qemu-user-static
      - name: Look up the dependencies in Go's vulnerability database
        if: matrix.target == 'test-all'
        run: for module in . deploy/operator; do go -C "$module" run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...; done
      - name: Run the target as root, which makes namespaces and installs clients
        run: |
          sudo git config --system --add safe.directory "$PWD"
          sudo --preserve-env env PATH="$PATH" make "$TARGET"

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
          go-version: "1.27"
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
