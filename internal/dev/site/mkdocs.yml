# The manual as a static site: make site. A page has the same path as its Markdown file has in the repository.
site_name: Balsa
site_description: An etcd-compatible store, and the Raft library that it is built on
docs_dir: theme # pages.py adds the pages, and takes the navigation from docs/README.md

theme:
  name: material
  font: false # fonts would come from another host
  favicon: assets/icon.svg
  features: [content.code.copy, navigation.footer, navigation.top, toc.integrate]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: custom, accent: custom}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: custom, accent: custom}
extra_css: [assets/balsa.css]
extra_javascript: [assets/paste.js]
extra:
  generator: false
  polyfills: [assets/iframe-worker/index.js] # search needs it in a page that was opened as a file

plugins: [search, offline]
hooks: [pages.py, playground.py, scripts.py, blocks.py, search.py, links.py]

markdown_extensions:
  - tables
  - sane_lists
  - toc:
      permalink: true
      toc_depth: 4
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # GitHub's anchors
  - pymdownx.magiclink
  - pymdownx.highlight: {line_anchors: L}
  - pymdownx.superfences:
      custom_fences:
        - {name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format ''}

validation:
  nav: {omitted_files: warn}
  # links.py checks the result instead, because pages.py resolves the links to source files later.
  links: {not_found: ignore, anchors: ignore, unrecognized_links: ignore}
