"""Adds the scripts that the theme would load from another host. The build script has unpacked them."""

import os
import posixpath

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page
from mkdocs.utils import get_relative_url

SCRIPTS = {"mermaid": "dist/mermaid.min.js", "iframe-worker": "shim/index.js"}


def on_files(files: Files, config: MkDocsConfig) -> None:
    for package, script in SCRIPTS.items():
        for name in (script, "LICENSE"):
            source = os.path.join(os.environ["SITE_SCRIPTS"], package, name)
            files.append(File.generated(config, f"assets/{package}/{posixpath.basename(name)}", abs_src_path=source))


def on_post_page(output: str, page: Page, **_: object) -> str:
    """Mermaid has 3 MB, so only pages with a diagram load it."""
    if 'class="mermaid"' not in output:
        return output
    urls = [get_relative_url(f"assets/{name}", page.url) for name in ("mermaid/mermaid.min.js", "diagrams.js")]
    scripts = "".join(f'<script src="{url}"></script>' for url in urls)
    return output.replace("</head>", scripts + "</head>", 1)
