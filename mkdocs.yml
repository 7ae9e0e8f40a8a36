# The manual as a site: `mkdocs serve` shows it, and `.ci/manual` checks it.
site_name: pyredis-cluster
site_dir: build/manual
hooks: [docs/site_hooks.py]
exclude_docs: |
  *.py
  __pycache__/
  /facts/
  /rule_examples/

# The hooks make the navigation from docs/index.md. Only CONTRIBUTING.md leads to the internals.
not_in_nav: |
  /architecture.md
  /internals/

theme:
  name: material
  font: false # A reader's browser asks no other host.
  features: [navigation.tabs, navigation.footer, search.highlight, content.code.copy]

markdown_extensions:
  - pymdownx.superfences
  - toc:
      permalink: true
      # The anchors that GitHub makes.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
