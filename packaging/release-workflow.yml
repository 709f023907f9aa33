# A GitHub Actions workflow that publishes a release for each tag vVERSION. To use it, copy it to
# .github/workflows/release.yml, and store the secret key as the repository's secret RELEASE_KEY.
# actionlint accepts it, but it has never run.
name: release

on:
  push:
    tags: ["v*"]

permissions: {}

jobs:
  release:
    runs-on: ubuntu-24.04
    # The same bytes need the same build tools.
    container: debian:12
    permissions:
      contents: write
    steps:
      - name: Install the tools
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates gh git make

      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - name: Compare the tag with the version
        run: grep -xF "version = \"${GITHUB_REF_NAME#v}\"" pyproject.toml

      - name: Build and sign
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
        run: |
          key=$(mktemp)
          trap 'rm "$key"' EXIT
          printf '%s\n' "$RELEASE_KEY" >"$key"
          unset RELEASE_KEY
          make dist KEY="$key"

      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          rm -r build/dist/collections  # trialboot-ansible-*.tar.gz has it
          gh release create "$GITHUB_REF_NAME" --title "trialboot ${GITHUB_REF_NAME#v}" \
            --notes "See CHANGELOG.md." build/dist/*
