// Package pages reads the code that the documentation shows, so that tests run what readers copy.
package pages

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Block is code on a page, between two lines that start with ```.
type Block struct {
	Page     string // its path, relative to the module's directory
	Line     int    // the line of the page at which Text starts
	Heading  string // the nearest heading above it, other than the title
	Language string // what follows the first ```
	Text     string
}

// At returns the block's position, as PAGE:LINE.
func (b Block) At() string { return fmt.Sprintf("%s:%d", b.Page, b.Line) }

// Read returns the blocks of README.md and of all pages in docs, in their order. root is the module's directory.
func Read(root string) ([]Block, error) {
	names := []string{"README.md"}
	err := filepath.WalkDir(filepath.Join(root, "docs"), func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".md" {
			return err
		}
		name, err = filepath.Rel(root, name)
		names = append(names, filepath.ToSlash(name))
		return err
	})
	if err != nil {
		return nil, err
	}
	var all []Block
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return nil, err
		}
		blocks, err := parse(name, string(text))
		if err != nil {
			return nil, err
		}
		all = append(all, blocks...)
	}
	return all, nil
}

// languages are the languages that a block can have. A test would silently skip a block with another language, or
// with none.
var languages = []string{"go", "sh", "text", "json", "yaml", "ini", "mermaid"}

// parse returns the blocks of one page.
func parse(page, text string) (all []Block, err error) {
	var open *Block
	var heading string
	number := 0
	for line := range strings.Lines(text) {
		number++
		fence, isFence := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case isFence && open != nil:
			all, open = append(all, *open), nil
		case isFence:
			open = &Block{Page: page, Line: number + 1, Heading: heading, Language: fence}
			if !slices.Contains(languages, fence) {
				return nil, fmt.Errorf("%s:%d: the code is of the language %q, and must be of one of %q",
					page, number, fence, languages)
			}
		case open != nil:
			open.Text += line
		case strings.HasPrefix(line, "##"):
			heading = strings.Trim(line, "# \n")
		}
	}
	if open != nil {
		return nil, fmt.Errorf("%s: the code has no end", open.At())
	}
	return all, nil
}
