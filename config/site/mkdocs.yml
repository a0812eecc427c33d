# For config/scripts/build-site. stage.py adds site_name and nav.
docs_dir: pages
use_directory_urls: false # so that links work from file://
theme:
  name: material
  custom_dir: theme
  font: false # Google's fonts are on another host
  icon: { logo: material/crown }
  features: [navigation.tabs, navigation.sections]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: indigo
      toggle: { icon: material/weather-night, name: Switch to dark mode }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: indigo
      toggle: { icon: material/weather-sunny, name: Switch to light mode }
extra:
  generator: false
extra_css: [assets/manual.css]
extra_javascript: [assets/tabs.js]
plugins:
  - search: { separator: '[\s\-/.,:(){}"=]+' }
markdown_extensions:
  - sane_lists
  - pymdownx.escapeall
  - pymdownx.highlight
  - pymdownx.tabbed: { alternate_style: true }
  - pymdownx.superfences:
      custom_fences:
        # For the class `mermaid`, the theme would load a script from another host.
        - name: mermaid
          class: diagram
          format: !!python/name:pymdownx.superfences.fence_div_format
  - toc:
      permalink: true
      toc_depth: 3
      slugify: !!python/name:pages.slug
