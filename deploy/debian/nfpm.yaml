# The Debian package. deploy/release sets the variables and the directory to which the sources are relative.
name: coxswain
version: ${VERSION}
version_schema: none
arch: ${ARCH}
section: net
maintainer: coxswain-io <coxswain-io@users.noreply.github.com>
homepage: https://github.com/coxswain-io/coxswain
license: Apache-2.0
description: |
  coordination service for distributed systems
  Leader elections, locks, membership and configuration in a small tree of
  nodes, which is replicated to several servers.
depends:
  - passwd
contents:
  - {src: coxswain, dst: /usr/bin/coxswain, file_info: {mode: 0755}}
  - {src: cox, dst: /usr/bin/cox, file_info: {mode: 0755}}
  - {src: coxswain.service, dst: /usr/lib/systemd/system/coxswain.service, file_info: {mode: 0644}}
  - {src: deploy/coxswain-takeover.service, dst: /usr/lib/systemd/system/coxswain-takeover.service, file_info: {mode: 0644}}
  - {src: coxswain.yaml, dst: /etc/coxswain.yaml, type: config|noreplace, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/doc/coxswain/copyright, file_info: {mode: 0644}}
  - {src: THIRD_PARTY_LICENSES, dst: /usr/share/doc/coxswain/THIRD_PARTY_LICENSES, file_info: {mode: 0644}}
  - {src: changelog.gz, dst: /usr/share/doc/coxswain/changelog.gz, file_info: {mode: 0644}}
  - {src: changelog.Debian.gz, dst: /usr/share/doc/coxswain/changelog.Debian.gz, file_info: {mode: 0644}}
  - {src: man/*, dst: /usr/share/man/man1/, file_info: {mode: 0644}}
  - {src: ../manual, dst: /usr/share/doc/coxswain, file_info: {mode: 0644}}
  - {src: alerts.yml, dst: /usr/share/coxswain/alerts.yml, file_info: {mode: 0644}}
  - {src: completion/cox.bash, dst: /usr/share/bash-completion/completions/cox, file_info: {mode: 0644}}
  - {src: completion/cox.zsh, dst: /usr/share/zsh/vendor-completions/_cox, file_info: {mode: 0644}}
  - {src: completion/cox.fish, dst: /usr/share/fish/vendor_completions.d/cox.fish, file_info: {mode: 0644}}
  - {src: completion/coxswain.bash, dst: /usr/share/bash-completion/completions/coxswain, file_info: {mode: 0644}}
  - {src: completion/coxswain.zsh, dst: /usr/share/zsh/vendor-completions/_coxswain, file_info: {mode: 0644}}
  - {src: completion/coxswain.fish, dst: /usr/share/fish/vendor_completions.d/coxswain.fish, file_info: {mode: 0644}}
scripts:
  postinstall: postinst
  preremove: prerm
  postremove: postrm
