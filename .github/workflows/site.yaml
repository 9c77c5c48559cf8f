# Publishes the manual on GitHub Pages.
name: Site

on:
  push:
    branches: [main]
    paths: [README.md, docs/**, deploy/site/**, .github/workflows/site.yaml]
  workflow_dispatch:

permissions:
  contents: read

concurrency: site

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - id: pages
        uses: actions/configure-pages@v5
      - run: |
          source .ci/install
          install_site_tools
          make site
        env:
          MDBOOK_OUTPUT__HTML__SITE_URL: ${{ steps.pages.outputs.base_path }}/ # for the links of the 404 page
      - uses: actions/upload-pages-artifact@v4
        with:
          path: bin/site
    permissions:
      contents: read
      pages: read

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.publish.outputs.page_url }}
    steps:
      - id: publish
        uses: actions/deploy-pages@v4
