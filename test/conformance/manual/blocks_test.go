package manual

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/pages"
)

const repository = "../../.."

// blockID names a code block by its page, the heading above it, and its position under that heading.
type blockID struct {
	page, heading string
	index         int
}

// manual has the code blocks of the covered pages.
type manual struct {
	blocks map[blockID]pages.Block
	used   sync.Map // of blockID
}

func readManual(t *testing.T) *manual {
	all, err := pages.Read(repository)
	check(t, err)
	m := &manual{blocks: map[blockID]pages.Block{}}
	for _, b := range all {
		page := strings.TrimSuffix(strings.TrimPrefix(b.Page, "docs/operate/"), ".md")
		if !slices.Contains(covered, page) {
			continue
		}
		id := blockID{page: page, heading: b.Heading}
		for m.blocks[id].Page != "" {
			id.index++
		}
		m.blocks[id] = b
	}
	return m
}

// block returns the text of a block, which the caller must run.
func (c *cluster) block(page, heading string, index int) string {
	c.t.Helper()
	id := blockID{page, heading, index}
	b, ok := c.manual.blocks[id]
	if !ok {
		c.t.Fatalf("%s.md has no block %d under %q: update the test", page, index, heading)
	}
	c.manual.used.Store(id, true)
	return strings.TrimSpace(b.Text)
}

func (m *manual) checkCoverage(t *testing.T) {
	for id, b := range m.blocks {
		if _, used := m.used.Load(id); b.Language == "sh" && !used && skipped[id] == "" {
			t.Errorf("%s is not tested: run it in a procedure, or add it to skipped with a reason", b.At())
		}
	}
	for id := range skipped {
		if _, used := m.used.Load(id); used || m.blocks[id].Page == "" {
			t.Errorf("block %v is run, or does not exist: remove it from skipped", id)
		}
	}
}
