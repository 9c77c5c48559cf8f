# The Debian and RPM packages. deploy/package/pack builds them.
name: kmsd
arch: ${ARCH}
version: ${VERSION}
maintainer: The kmsd maintainers <https://github.com/kmsd/kmsd>
description: |-
  Key management service compatible with AWS KMS
  kmsd runs as a cluster of three or five nodes that replicate keys and encrypt
  them at rest. The AWS SDKs and tools work with it unmodified.
homepage: https://github.com/kmsd/kmsd
license: Apache-2.0
section: admin
contents:
  - { src: bin/package/kmsd, dst: /usr/bin/kmsd, file_info: { mode: 0755 } }
  - { src: bin/package/kmsd-pkcs11, dst: /usr/bin/kmsd-pkcs11, file_info: { mode: 0755 } }
  - { src: kmsd, dst: /usr/bin/age-plugin-kmsd, type: symlink }
  - { src: bin/package/kmsd.service, dst: /usr/lib/systemd/system/kmsd.service, file_info: { mode: 0644 } }
  - { src: bin/package/kmsd-disk.socket, dst: /usr/lib/systemd/system/kmsd-disk.socket, file_info: { mode: 0644 } }
  - { src: bin/package/kmsd-disk@.service, dst: /usr/lib/systemd/system/kmsd-disk@.service, file_info: { mode: 0644 } }
  - { src: bin/package/kmsd-k8s-plugin.service, dst: /usr/lib/systemd/system/kmsd-k8s-plugin.service, file_info: { mode: 0644 } }
  - { dst: /etc/kmsd, type: dir }
  - { src: bin/package/kmsd.1.gz, dst: /usr/share/man/man1/kmsd.1.gz }
  - { src: cmd/kmsd/internal/commands/completion/kmsd.bash, dst: /usr/share/bash-completion/completions/kmsd }
  - { src: cmd/kmsd/internal/commands/completion/kmsd.fish, dst: /usr/share/fish/vendor_completions.d/kmsd.fish }
  - { src: cmd/kmsd/internal/commands/completion/kmsd.zsh, dst: /usr/share/zsh/vendor-completions/_kmsd, packager: deb }
  - { src: cmd/kmsd/internal/commands/completion/kmsd.zsh, dst: /usr/share/zsh/site-functions/_kmsd, packager: rpm }
  - { src: bin/package/doc, dst: /usr/share/doc/kmsd, type: tree } # a tree lists its directories, so RPM removes them
  - { src: bin/package/copyright, dst: /usr/share/doc/kmsd/copyright } # minimal systems omit the other files here
  - { src: deploy/kmsd.yaml, dst: /usr/share/doc/kmsd/examples/kmsd.yaml }
  - { src: deploy/prometheus/kmsd.rules.yaml, dst: /usr/share/doc/kmsd/examples/kmsd.rules.yaml }
  - { src: deploy/grafana/kmsd.json, dst: /usr/share/doc/kmsd/examples/kmsd-dashboard.json }
scripts:
  postinstall: deploy/package/postinstall.sh
  preremove: deploy/package/preremove.sh
  postremove: deploy/package/postremove.sh
overrides:
  # systemd loads the TSS libraries for the TPM seal, but does not depend on them. Debian 13 and
  # Ubuntu 24.04 have them under the names with t64.
  deb:
    depends: [passwd]
    recommends: ["libtss2-esys-3.0.2-0t64 | libtss2-esys-3.0.2-0", "libtss2-rc0t64 | libtss2-rc0"]
    suggests: [cryptsetup-bin]
  rpm: { depends: [shadow-utils], recommends: [tpm2-tss], suggests: [cryptsetup] }
rpm:
  buildhost: kmsd # fixed, for reproducible builds
