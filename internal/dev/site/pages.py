"""Adds the repository's Markdown files to the site, with the source files that they link to."""

import html
import logging
import posixpath
import re
import subprocess
from functools import cache
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page
from mkdocs.utils import get_relative_url

log = logging.getLogger("mkdocs.hooks.pages")

ROOT = Path(__file__).resolve().parents[3]
INDEX = "docs/README.md"
REPOSITORY_URL = "https://github.com/balsa-raft/balsa/blob/main/"
# On GitHub, a link to the playground leads to the one that "balsa dev" serves.
PLAYGROUND_URL = "http://127.0.0.1:2378/play"
PLAYGROUND = "play/index.html"

PAGE = re.compile(r"([^/.]+|[^/.]+/README|test/bench/README|docs/.*)\.md")
LINK = re.compile(r"\[([^\]]+)\]\(([^)\s#]*)[^)\s]*\)")
HTML_LINK = re.compile(r'<a href="([^"#]+)(#[^"]*)?">(.*?)</a>', re.DOTALL)
DECLARED_NAME = re.compile(r"<code>(?:(\w+)\.)?(\w+)</code>")

Navigation = list["str | dict[str, str | Navigation]"]


@cache
def repository_files() -> list[str]:
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    names = subprocess.run(command, cwd=ROOT, check=True, capture_output=True, text=True).stdout.split("\0")
    return sorted(name for name in names if (ROOT / name).is_file())


def files_below(path: str) -> list[str]:
    return [name for name in repository_files() if name == path or name.startswith(path + "/")]


def read(name: str) -> str:
    return (ROOT / name).read_text(encoding="utf-8")


def resolve(page: str, link: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), link))


def navigation() -> Navigation:
    """Each heading of the index is a section, with the pages that its table links to."""
    sections: Navigation = [{"Overview": "README.md"}, {"All pages": INDEX}]
    for section in read(INDEX).split("\n## ")[1:]:
        title, _, table = section.partition("\n")
        sections.append({title: [{text: navigation_target(link)} for text, link in LINK.findall(table)]})
    return sections


def navigation_target(link: str) -> "str | Navigation":
    if link == PLAYGROUND_URL:
        return PLAYGROUND
    path = resolve(INDEX, link)
    if (ROOT / path).is_dir():
        return sorted(files_below(path), key=lambda name: not name.endswith("/README.md"))
    return path


def on_config(config: MkDocsConfig) -> None:
    config.nav = navigation()
    config.theme.static_templates.discard("404.html")  # its links need the site's address


def on_files(files: Files, config: MkDocsConfig) -> None:
    pages = [name for name in repository_files() if PAGE.fullmatch(name)]
    for name in pages + files_below("docs/images"):
        files.append(File.generated(config, name, abs_src_path=str(ROOT / name)))
    files.append(File.generated(config, "assets/icon.svg", abs_src_path=str(ROOT / "internal/page/static/icon.svg")))

    linked = {resolve(page, link) for page in pages for _, link in LINK.findall(read(page)) if link}
    for path in sorted(linked):
        if has_listing(path) and files.get_file_from_path(path) is None:
            file = File.generated(config, listing_name(path), content=listing(path))
            file.inclusion = InclusionLevel.NOT_IN_NAV
            files.append(file)


def has_listing(path: str) -> bool:
    """Of the directories, only examples and deployment files are small enough for one page."""
    is_small = (ROOT / path).is_file() or path.startswith(("examples/", "deploy/"))
    return is_small and bool(files_below(path))


def listing_name(path: str) -> str:
    return f"source/{path}.md"


def listing(path: str) -> str:
    text = f"# {path}\n\n"
    for name in files_below(path):
        is_test = name.endswith("_test.go") or "/testdata/" in name
        if name != path and is_test:
            continue
        if name != path:
            text += f"## {name.removeprefix(path + '/')}\n\n"
        language = posixpath.splitext(name)[1].removeprefix(".") or "text"
        text += f"``````{language}\n{read(name).rstrip()}\n``````\n\n"
    return text


def on_page_content(content: str, page: Page, files: Files, **_: object) -> str:
    def relink(match: re.Match[str]) -> str:
        link, fragment, text = match.groups("")
        return f'<a href="{site_link(page, files, link, fragment, text)}">{text}</a>'

    # GitHub needs a backslash before a bar in a table. Python-Markdown would show it in code.
    content = re.sub(r"<td.*?</td>", lambda cell: cell[0].replace(r"\|", "|"), content, flags=re.DOTALL)
    return HTML_LINK.sub(relink, content)


def site_link(page: Page, files: Files, link: str, fragment: str, text: str) -> str:
    """Returns the address for a link that MkDocs does not know. Any other link stays as it is."""
    if link == PLAYGROUND_URL:
        return get_relative_url(PLAYGROUND, page.url) + fragment
    path = link.removeprefix(REPOSITORY_URL)
    if path == link:
        path = resolve(page.file.src_uri, html.unescape(link))

    for name in (path, f"{path}/README.md", listing_name(path)):
        file = files.get_file_from_path(name)
        if file is not None:
            return file.url_relative_to(page.file) + (fragment or declaration_anchor(page, path, text))
    if files_below(path):
        return REPOSITORY_URL + path
    return link + fragment


def declaration_anchor(page: Page, path: str, text: str) -> str:
    """A link such as [`Raft.campaign`](raft/election.go) leads to the line of that declaration."""
    match = DECLARED_NAME.fullmatch(text)
    if not path.endswith(".go") or match is None:
        return ""
    receiver, name = match.groups()
    if name in ("go", posixpath.basename(posixpath.dirname(path))):  # the text names the file or its package
        return ""
    method = rf"\(\w+ \*?{receiver}(\[.*\])?\) " if receiver else ""
    declaration = re.compile(rf"(func {method}|type ){name}\b")
    for number, line in enumerate(read(path).split("\n"), start=1):
        if declaration.match(line):
            return f"#L-0-{number}"
    log.warning("%s: %s does not declare %s", page.file.src_uri, path, name)
    return ""


def on_post_build(config: MkDocsConfig) -> None:
    """Releases print paths such as docs/operate/tls.md#anchor. On a web server, those lead to their pages."""
    for name in files_below("docs"):
        if not name.endswith(".md"):
            continue
        page = "../" + posixpath.basename(name).replace("README", "index").removesuffix(".md") + ".html"
        directory = Path(config.site_dir, name)
        directory.mkdir()
        (directory / "index.html").write_text(
            f'<!doctype html><title>{name}</title><script>location.replace("{page}" + location.hash)</script>'
            f'<a href="{page}">{name}</a>\n',
            encoding="utf-8",
        )
