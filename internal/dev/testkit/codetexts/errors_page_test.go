package codetexts

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

const (
	repository = "../../../.."
	errorsPage = "docs/reference/errors.md"

	// The rows under these headings are not errors of the server.
	foreignHeading = "Connections and TLS"
	reportsHeading = "Conditions in reports"
	libraryHeading = "Errors of the Go library"
)

var codeSpan = regexp.MustCompile("`([^`]+)`")

// TestErrorsPageServer: the page has each error that the server sends, and no other. A row may show only the start of
// a text, except of etcd's: one of those is the start of another.
func TestErrorsPageServer(t *testing.T) {
	var listed []string
	for heading, rows := range readErrorsPage(t) {
		if heading == foreignHeading || heading == reportsHeading || heading == libraryHeading {
			continue
		}
		for _, row := range rows {
			listed = append(listed, row[0]...)
		}
	}
	sent := Source{t, repository}.ServerErrors()
	for _, text := range sent {
		isStart := func(start string) bool { return strings.HasPrefix(text, start) }
		if strings.HasPrefix(text, "etcdserver: ") {
			isStart = func(start string) bool { return start == strings.TrimSuffix(text, ": "+Variable) }
		}
		if !slices.ContainsFunc(listed, isStart) {
			t.Errorf("add to %s: %s", errorsPage, text)
		}
	}
	for _, start := range listed {
		if !slices.ContainsFunc(sent, func(text string) bool { return strings.HasPrefix(text, start) }) {
			t.Errorf("remove from %s what the server does not send: %s", errorsPage, start)
		}
	}
}

// TestErrorsPageLibrary: the page has the text and the name of each sentinel, and no other.
func TestErrorsPageLibrary(t *testing.T) {
	var listed []Sentinel
	for _, row := range readErrorsPage(t)[libraryHeading] {
		listed = append(listed, Sentinel{Name: strings.Join(row[1], " "), Text: strings.Join(row[0], " ")})
	}
	exported := Source{t, repository}.LibraryErrors()
	for _, e := range exported {
		if !slices.Contains(listed, e) {
			t.Errorf("add to %s: | `%s` | `%s` |", errorsPage, e.Text, e.Name)
		}
	}
	for _, e := range listed {
		if !slices.Contains(exported, e) {
			t.Errorf("remove from %s what the library does not have: | `%s` | `%s` |", errorsPage, e.Text, e.Name)
		}
	}
}

// row has the code spans of each cell.
type row [][]string

// readErrorsPage returns the rows that start with a code span, by heading.
func readErrorsPage(t *testing.T) map[string][]row {
	proctest.RequireRepository(t)
	page, err := os.ReadFile(repository + "/" + errorsPage)
	if err != nil {
		t.Fatal(err)
	}
	rows, heading := map[string][]row{}, ""
	for line := range strings.SplitSeq(string(page), "\n") {
		if title, ok := strings.CutPrefix(line, "## "); ok {
			heading = title
		}
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		var r row
		for cell := range strings.SplitSeq(strings.Trim(line, "|"), "|") {
			var spans []string
			for _, span := range codeSpan.FindAllStringSubmatch(cell, -1) {
				spans = append(spans, span[1])
			}
			r = append(r, spans)
		}
		rows[heading] = append(rows[heading], r)
	}
	return rows
}
