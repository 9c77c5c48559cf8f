# Publishes the programs, packages, container image and Helm chart of a tag.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: write # the release
      packages: write # the image and the chart
    env:
      # An OCI registry with a path, such as registry.example.com/kmsd.
      REGISTRY: ${{ vars.REGISTRY }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check the tag and the settings
        run: |
          version=$(<internal/version/VERSION)
          if [[ $GITHUB_REF_NAME != "v$version" || $version == *-dev ]]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but internal/version/VERSION has $version."
            exit 1
          fi
          if [[ $REGISTRY != */* ]]; then
            echo "::error::Set the repository variable REGISTRY to HOST/PATH."
            exit 1
          fi
          echo "VERSION=$version" >>"$GITHUB_ENV"
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - uses: azure/setup-helm@v5
      - uses: docker/setup-buildx-action@v4

      - name: Look for known vulnerabilities
        run: make vulncheck

      - name: Build the programs, the packages and the chart
        run: |
          make release
          deploy/package/chart bin/release "$REGISTRY/kmsd"

      - name: Log in to the registry
        env:
          USERNAME: ${{ vars.REGISTRY_USERNAME || github.actor }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: |
          docker login "${REGISTRY%%/*}" --username "$USERNAME" --password-stdin <<<"$PASSWORD"
          helm registry login "${REGISTRY%%/*}" --username "$USERNAME" --password-stdin <<<"$PASSWORD"

      - name: Try the image
        run: |
          docker buildx build --load --tag kmsd .
          docker run --detach --name kmsd kmsd dev --listen :9400 --expose --test-credentials
          timeout 120 sh -c 'until docker inspect kmsd | grep -q "\"Status\": \"healthy\""; do sleep 2; done'
          docker rm --force kmsd

      - name: Publish the image and the chart
        run: |
          # Cross-compile instead of emulating. The Dockerfile omits this flag, because Docker's legacy builder fails on it.
          sed 's|^FROM golang|FROM --platform=linux/amd64 golang|' Dockerfile >"$RUNNER_TEMP/Dockerfile"
          docker buildx build --push --platform linux/amd64,linux/arm64 --tag "$REGISTRY/kmsd:$VERSION" \
            --file "$RUNNER_TEMP/Dockerfile" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" .
          helm push "bin/release/kmsd-$VERSION.tgz" "oci://$REGISTRY/charts"

      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          toolchain=$("bin/release/kmsd_${VERSION}_linux_amd64" version | grep -o 'go1[0-9.]*')
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md. Built with $toolchain." bin/release/*
