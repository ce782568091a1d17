# The archives and packages of a release. The script build, beside this file, generates dist/work and runs goreleaser.
version: 2
project_name: balsa
dist: dist/work/goreleaser

snapshot:
  version_template: "{{ .Env.RELEASE_VERSION }}"

builds:
  - &build
    id: main
    targets: [linux_amd64_v1]
    main: ./cmd/balsa
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: ["-s -w -X main.version={{ .Version }}"]
  - <<: *build
    id: others
    targets: [linux_arm64_v8.0, darwin_amd64_v1, darwin_arm64_v8.0, windows_amd64_v1]
    skip: "{{ .Env.RELEASE_AMD64_ONLY }}"

archives:
  - name_template: "balsa_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    wrap_in_directory: true
    format_overrides:
      - {goos: windows, formats: [zip]}
    builds_info: &info {owner: root, group: root, mtime: "{{ .Env.RELEASE_DATE }}"}
    files:
      - {src: dist/work/doc/*, dst: ., info: *info}
      - {src: docs, dst: docs, info: *info} # for hosts that cannot open the URLs in messages
      - {src: dist/work/man/*, dst: man, info: *info}
      - {src: dist/work/completions/*, dst: completions, info: *info}
      - {src: deploy/systemd/*, dst: systemd, info: *info}

nfpms:
  # Debian and Fedora have a mail client named balsa, with a higher version. Under that name, the next system upgrade
  # would replace the server with it. It also owns /usr/bin/balsa.
  - package_name: balsa-server
    conflicts: [balsa]
    file_name_template: "balsa-server_{{ .Version }}_{{ .Arch }}"
    formats: [deb, rpm]
    description: |-
      Replicated key-value store with the etcd v3 API
      The balsa command is both the server and the command-line client.
    homepage: https://github.com/balsa-raft/balsa
    maintainer: The Balsa maintainers
    license: Apache-2.0
    section: database
    mtime: "{{ .Env.RELEASE_DATE }}"
    # No file is named etcd, so a distribution's etcd can stay installed. /var/lib/balsa is not listed, so no package
    # manager ever removes it.
    contents:
      - {src: dist/work/package/balsa.yaml, dst: /etc/balsa/balsa.yaml, type: config|noreplace}
      - {src: dist/work/package/balsa.service, dst: /usr/lib/systemd/system/balsa.service}
      - {src: dist/work/man/*, dst: /usr/share/man/man1/}
      - {src: dist/work/doc/*, dst: /usr/share/doc/balsa-server/}
      - {src: docs, dst: /usr/share/doc/balsa-server/docs, type: tree}
      - {src: dist/work/completions/balsa.bash, dst: /usr/share/bash-completion/completions/balsa}
      - {src: dist/work/completions/balsa.fish, dst: /usr/share/fish/vendor_completions.d/balsa.fish}
      - {src: dist/work/completions/_balsa, dst: /usr/share/zsh/vendor-completions/_balsa, packager: deb}
      - {src: dist/work/completions/_balsa, dst: /usr/share/zsh/site-functions/_balsa, packager: rpm}
    scripts:
      postinstall: release/package/postinstall
      preremove: release/package/preremove
      postremove: release/package/postremove
    overrides:
      deb: {dependencies: [passwd]}
      rpm: {dependencies: [/usr/sbin/useradd]}

checksum:
  disable: true # the script's list includes the image
