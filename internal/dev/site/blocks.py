"""Prepares tables for a narrow window, and transcripts for the copy button."""

import html
import re

# A table whose rows have more characters does not fit a phone, so balsa.css shows each of its cells on a line.
ROW_LENGTH_MAX = 40

TABLE = re.compile(r"<table>.*?</table>", re.DOTALL)
ROW = re.compile(r"<tr.*?</tr>", re.DOTALL)
CELL = re.compile(r"<t[dh](?: [^>]*)?>(.*?)</t[dh]>", re.DOTALL)
CODE_BLOCK = re.compile(r'<div class="highlight">(.*?</pre></div>)', re.DOTALL)
COMMAND = re.compile(r"^\$ ((?:.*\\\n)*.*)", re.MULTILINE)


def on_page_content(content: str, **_: object) -> str:
    return CODE_BLOCK.sub(copy_commands_only, TABLE.sub(label_cells, content))


def plain(markup: str) -> str:
    return html.unescape(re.sub(r"<[^>]*>", "", markup))


def label_cells(table: re.Match[str]) -> str:
    rows = [[plain(cell) for cell in CELL.findall(row)] for row in ROW.findall(table[0])]
    if sum(max(map(len, column)) for column in zip(*rows, strict=True)) <= ROW_LENGTH_MAX:
        return table[0]
    wide = table[0].replace("<table>", "<table data-wide>", 1)
    if len(rows[0]) == 2:  # a term and its explanation need no labels
        return wide

    def label_row(row: re.Match[str]) -> str:
        labels = iter(rows[0])
        return re.sub(r"<td\b", lambda _: f'<td data-label="{html.escape(next(labels))}"', row[0])

    return ROW.sub(label_row, wide)


def copy_commands_only(block: re.Match[str]) -> str:
    commands = "\n".join(COMMAND.findall(plain(block[1])))
    if not commands:
        return block[0]
    return f'<div class="highlight" data-copy="{html.escape(commands)}">{block[1]}'
