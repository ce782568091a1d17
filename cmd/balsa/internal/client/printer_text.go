package client

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
)

// AddTextFormat gives a command the format "text". It is the default on a terminal. Elsewhere the default is a table,
// which scripts can read.
func AddTextFormat(a *cli.App, cmd *cobra.Command, c *Client) {
	c.hasText = true
	f := cmd.Flags().Lookup("write-out")
	f.Usage, f.DefValue = "output format: simple, json, fields, table or text; a terminal gets text by default", "table"
	c.Format = "table"
	if a.IsTerminal(a.Stdout) {
		c.Format = "text"
	}
}

// Columns writes aligned rows under a header. Columns that do not fit the terminal go on lines of their own below each
// row.
func (p *Printer) Columns(head []string, rows [][]string) {
	rows = escapeCells(rows)
	widths := make([]int, len(head))
	for _, row := range append([][]string{head}, rows...) {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	inline, total := 0, 0
	for ; inline < len(head) && total+widths[inline] <= cli.TerminalColumns; inline++ {
		total += widths[inline] + 2
	}
	line := func(row []string) {
		var b strings.Builder
		for i, cell := range row[:inline] {
			fmt.Fprintf(&b, "%s%s", cell, strings.Repeat(" ", widths[i]+2-utf8.RuneCountInString(cell)))
		}
		fmt.Fprintln(p.W, strings.TrimRight(b.String(), " "))
	}
	line(head)
	for _, row := range rows {
		line(row)
		for i := inline; i < len(row); i++ {
			if row[i] != "" {
				fmt.Fprintf(p.W, "    %s: %s\n", strings.ToLower(head[i]), row[i])
			}
		}
	}
}

// Paragraph wraps text to the terminal's width. The first line starts with mark; the others have a hanging indent.
func (p *Printer) Paragraph(mark, text string) {
	line, space := mark, cli.TerminalColumns
	indent := strings.Repeat(" ", len(mark))
	empty := true
	for _, word := range strings.Fields(escape.Lines(text)) {
		if !empty && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > space {
			fmt.Fprintln(p.W, line)
			line, empty = indent, true
		}
		if !empty {
			line += " "
		}
		line, empty = line+word, false
	}
	fmt.Fprintln(p.W, line)
}

// BytesText formats a size as etcdctl does, which uses the same library.
func BytesText(n int64) string {
	if n < 0 {
		return fmt.Sprintf("%d B", n)
	}
	return humanize.Bytes(uint64(n))
}
