"""Adds the playground to the site, as one file.

In a page that was opened as a file, a browser loads no modules and fetches no other files. So an import map has all
of them as data URLs.
"""

import base64
import json
import re
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files

STATIC = Path(__file__).resolve().parents[3] / "internal/page/static"
MEDIA_TYPES = {
    ".css": "text/css",
    ".gz": "application/gzip",
    ".js": "text/javascript",
    ".json": "application/json",
    ".svg": "image/svg+xml",
}


def data_url(path: Path) -> str:
    content = path.read_bytes()
    if path.suffix == ".js":
        # A module at a data URL has no base for an absolute path, but can look up a bare name in the import map.
        content = re.sub(rb'fetch\(("/static/[^"]+")\)', rb"fetch(import.meta.resolve(\1))", content)
        content = content.replace(b'"/static/', b'"static/')
    return f"data:{MEDIA_TYPES[path.suffix]};base64,{base64.b64encode(content).decode()}"


def on_files(files: Files, config: MkDocsConfig) -> None:
    urls = {f"static/{path.name}": data_url(path) for path in sorted(STATIC.iterdir()) if path.suffix in MEDIA_TYPES}
    page = (STATIC / "play.html").read_text(encoding="utf-8")
    page = re.sub(r'"/(static/[^"]+)"', lambda path: f'"{urls[path[1]]}"', page)
    page = page.replace(
        '<a href="/">Back to your cluster</a>', '<a href="../docs/concepts.html">Back to the manual</a>'
    )
    import_map = f'<script type="importmap">{json.dumps({"imports": urls})}</script>\n'
    page = page.replace('<script type="module"', import_map + '<script type="module"')
    files.append(File.generated(config, "play/index.html", content=page))
    files.append(File.generated(config, "play/wasm_exec.LICENSE", abs_src_path=str(STATIC / "wasm_exec.LICENSE")))
