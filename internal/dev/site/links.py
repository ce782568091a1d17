"""Fails the build for a broken link or anchor, and for a script, style sheet or image on another host."""

import json
import logging
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

from mkdocs.config.defaults import MkDocsConfig

log = logging.getLogger("mkdocs.hooks.links")

STORIES = Path(__file__).resolve().parents[3] / "internal/page/static/stories.json"


class Document(HTMLParser):
    """The anchors of an HTML file, and what the file refers to."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.resources: set[str] = set()
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value is None:
                continue
            if name == "id":
                self.anchors.add(value)
            elif name == "href" and tag == "a":
                self.links.add(value)
            elif name in ("href", "src"):
                self.resources.add(value)


def find_problem(documents: dict[Path, Document], page: Path, link: str) -> str | None:
    url = urlsplit(link)
    if url.scheme == "data":
        return None
    if url.scheme or url.netloc:
        return "is loaded from another host" if link in documents[page].resources else None
    target = (page.parent / unquote(url.path)).resolve() if url.path else page
    if not target.is_file():
        return "does not exist"
    if url.fragment and target in documents and unquote(url.fragment) not in documents[target].anchors:
        return "has no such anchor"
    return None


def on_post_build(config: MkDocsConfig) -> None:
    site = Path(config.site_dir).resolve()
    documents = {path: Document(path) for path in sorted(site.rglob("*.html"))}
    stories = json.loads(STORIES.read_text(encoding="utf-8"))
    documents[site / "play/index.html"].anchors.update(f"story={story['name']}" for story in stories)
    for page, document in documents.items():
        for link in sorted(document.links | document.resources):
            problem = find_problem(documents, page, link)
            if problem is not None:
                log.warning("%s: %s %s", page.relative_to(site), link, problem)
