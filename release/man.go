package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/cpuguy83/go-md2man/v2/md2man"
)

// manPage is made from a page in docs/reference, which a test keeps equal to the program's help.
type manPage struct{ name, source, summary, synopsis, seeAlso string }

var manPages = []manPage{
	{"balsa", "cli.md", "a replicated key-value store with the etcd v3 API", "**balsa** *command* [*flags*]",
		"balsa-server"},
	{"balsa-server", "settings.md", "run one member of a Balsa cluster", "**balsa server** [*flags*]", "balsa"},
}

func writeManPages(root, dir string) error {
	for _, p := range manPages {
		text, err := os.ReadFile(filepath.Join(root, "docs", "reference", p.source))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, p.name+".1"), p.render(string(text)), 0o644); err != nil {
			return err
		}
	}
	return nil
}

var (
	htmlComment = regexp.MustCompile(`(?s)<!--.*?-->`)
	link        = regexp.MustCompile(`\[([^\]]+)\]\([^)\s]+\)`) // relative links lead nowhere in a man page
	table       = regexp.MustCompile(`(?m)(^\|.*\n)+`)
)

func (p manPage) render(markdown string) []byte {
	_, body, _ := strings.Cut(markdown, "\n") // without the title
	body = link.ReplaceAllString(htmlComment.ReplaceAllString(body, ""), "$1")
	body = table.ReplaceAllStringFunc(body, definitionList)
	return md2man.Render(fmt.Appendf(nil,
		"%% %s 1 \"\" Balsa\n\n# NAME\n\n%s - %s\n\n# SYNOPSIS\n\n%s\n\n# DESCRIPTION\n%s\n# SEE ALSO\n\n**%s**(1)\n",
		strings.ToUpper(p.name), p.name, p.summary, p.synopsis, body, p.seeAlso))
}

// definitionList rewrites a Markdown table, which would not fit a terminal. The first cell of a row is the term.
func definitionList(table string) string {
	rows := strings.Split(strings.TrimSpace(table), "\n")
	header := cells(rows[0])
	var list strings.Builder
	for _, row := range rows[min(2, len(rows)):] {
		var description, details []string
		row := cells(row)
		for i, cell := range row[:min(len(row), len(header))] {
			switch {
			case i == 0, cell == "":
			case len(header) == 2, header[i] == "description":
				description = append(description, cell)
			default:
				details = append(details, header[i]+": "+cell)
			}
		}
		if details != nil {
			description = append(description, "("+strings.Join(details, "; ")+")")
		}
		fmt.Fprintf(&list, "%s\n: %s\n\n", row[0], strings.Join(description, " "))
	}
	return list.String()
}

func cells(row string) []string {
	all := strings.Split(strings.Trim(strings.ReplaceAll(row, `\|`, "\x00"), "|"), "|")
	for i := range all {
		all[i] = strings.ReplaceAll(strings.TrimSpace(all[i]), "\x00", "|")
	}
	return all
}
