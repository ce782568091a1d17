"""Gives the theme's search another engine, and an entry for each table row that describes a flag, an error or a name.

Pagefind would need a web server. MiniSearch also works in a page that was opened as a file.
"""

import html
import os
import re
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

WORKER = "assets/search-worker.js"
THEME_WORKER = re.compile(r"assets/javascripts/workers/search\.\w+\.min\.js")
LIBRARIES = {"minisearch": ("dist/umd/index.js", "LICENSE.txt"), "stemmer": ("index.js", "license")}

# A search is usually for a task, so these weights put the guides first.
WEIGHTS = {"docs/start/": 2, "docs/operate/": 2, "docs/embed/": 1.5, "docs/concepts": 2, "docs/reference/": 1}
OTHER_WEIGHT = 0.4
# A row is short, so its words would outrank a guide's.
ROW_WEIGHT = 0.3
# Of all rows for a flag or an error, the one on these pages comes first.
DEFINING_PAGES = ("docs/reference/settings.md", "docs/reference/errors.md")

HEADING_OR_ROW = re.compile(
    r'<h\d id="[^"]*">(?P<heading>.*?)<a class="headerlink"'
    r"|<tr>(?=\s*<td[^>]*>(?P<title><code>(?P<name>.*?)</code>.*?)</td>(?P<text>.*?)</tr>)",
    re.DOTALL,
)
CELL = re.compile(r'<td(?: data-label="([^"]*)")?[^>]*>(.*?)</td>', re.DOTALL)


def on_files(files: Files, config: MkDocsConfig) -> None:
    """The worker is one file: in a page that was opened as a file, it could not wait for an import."""
    worker = ""
    for package, (script, license_name) in LIBRARIES.items():
        directory = Path(os.environ["SITE_SCRIPTS"], package)
        source = (directory / script).read_text(encoding="utf-8")
        worker += re.sub(r"^export |^//# sourceMappingURL=.*", "", source, flags=re.MULTILINE) + ";\n"
        files.append(File.generated(config, f"assets/{package}/LICENSE", abs_src_path=str(directory / license_name)))
    worker += Path(__file__).with_name("search-worker.js").read_text(encoding="utf-8")
    files.append(File.generated(config, WORKER, content=worker))


def on_page_content(content: str, page: Page, config: MkDocsConfig, **_: object) -> str:
    name = page.file.src_uri
    weight = next((w for prefix, w in WEIGHTS.items() if name.startswith(prefix)), OTHER_WEIGHT)
    is_excluded = name.startswith("source/") or name == "docs/README.md"
    page.meta["search"] = {"boost": weight, "exclude": is_excluded}
    if is_excluded:
        return content

    entries = config.plugins["material/search"].search_index.entries
    anchors = set(re.findall(r' id="([^"]*)"', content))
    heading = ""

    def add_row(match: re.Match[str]) -> str:
        nonlocal heading
        if match["heading"] is not None:
            heading = match["heading"]
            return match[0]
        anchor = new_anchor(match["name"], anchors)
        cells = CELL.findall(match["text"])
        entries.append(
            {
                "location": f"{page.url}#{anchor}",
                "title": match["title"],
                "heading": heading,
                "text": " · ".join(f"{label}: {cell}" if label else cell for label, cell in cells if cell),
                "boost": weight * ROW_WEIGHT,
                "isDefinition": name in DEFINING_PAGES,
            }
        )
        return f'<tr id="{anchor}">'

    return HEADING_OR_ROW.sub(add_row, content)


def new_anchor(name: str, anchors: set[str]) -> str:
    base = "-".join(re.findall(r"\w+", html.unescape(name).lower())) or "row"
    anchor, count = base, 1
    while anchor in anchors:
        count += 1
        anchor = f"{base}-{count}"
    anchors.add(anchor)
    return anchor


def on_post_page(output: str, **_: object) -> str:
    return THEME_WORKER.sub(WORKER, output)
