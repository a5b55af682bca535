# Zensical's settings. build.py appends the navigation, and runs Zensical in bin/_site/build.
# Setting repo_url would make every page query the repository's API.
site_name: coxswain
site_url: https://coxswain-io.github.io/coxswain/ # for sitemap.xml
docs_dir: pages
extra_css: [site.css]
use_directory_urls: false
theme:
  font: false # the default fonts come from another host
  custom_dir: theme
  features: [content.code.copy, content.tabs.link, navigation.footer, navigation.sections]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
markdown_extensions:
  - attr_list
  - def_list
  - sane_lists
  - tables
  - toc: {permalink: true, toc_depth: 3}
  - pymdownx.highlight
  - pymdownx.superfences
  - pymdownx.tabbed: {alternate_style: true}
  - pymdownx.tasklist: {custom_checkbox: true}
plugins:
  - search: {enabled: false} # it cannot rank a definition above a mention; see engine.js
  - mkdocstrings:
      handlers:
        python:
          paths: [../../../client/python]
          options:
            extensions: [../../../docs/site/python_api.py]
            filters: ["!^_"]
            inherited_members: true
            line_length: 72
            members_order: source
            merge_init_into_class: true
            separate_signature: true
            show_if_no_docstring: true
            show_signature_annotations: true
            show_attribute_values: false
            show_source: false
            signature_crossrefs: true
