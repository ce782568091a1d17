package yamlfile

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

const (
	// separatorsMax bounds the memory of the parser, which has no limit of its own. A separator starts at most two
	// nodes of 160 bytes. A limit on the file's size would not do, because a node may need only one byte of it. A file
	// with more separators is rejected before it is parsed.
	separatorsMax = 500_000
	// valuesMax bounds the nodes of a file with its aliases expanded, which is what a reader visits. A file with more
	// is rejected.
	valuesMax = 2_000_000
	// valueBytes is how much text counts as another node.
	valueBytes = 64
)

func checkSeparators(text []byte) error {
	count := countSeparators(text)
	if count > separatorsMax {
		return fmt.Errorf("it is too large: it has %d separators, such as colons and commas, and the limit is %d; "+
			"check the path, or divide the file", count, separatorsMax)
	}
	return nil
}

// countSeparators also counts those in quotes and comments. Only a parser could tell them apart.
func countSeparators(text []byte) int {
	count, hasComment := 0, false
	for i, c := range text {
		switch c {
		case ',', ':', '?', '[', '{':
			count++
		case '-':
			isInWord := i+1 < len(text) && text[i+1] > ' ' && text[i+1] <= '~'
			if !isInWord {
				count++
			}
		case '#':
			if !hasComment {
				count++
			}
			hasComment = true
		case '\n', '\r':
			hasComment = false
		}
	}
	return count
}

func checkAliases(documents []*yaml.Node) error {
	e := expansion{sizes: map[*yaml.Node]int{}}
	for _, document := range documents {
		if err := e.add(document); err != nil {
			return err
		}
	}
	return nil
}

// expansion counts the nodes of a file as if each alias were a copy.
type expansion struct {
	total int
	sizes map[*yaml.Node]int // of the nodes with an anchor that are counted completely
}

func (e *expansion) add(n *yaml.Node) error {
	before := e.total
	if n.Kind == yaml.AliasNode {
		size, isComplete := e.sizes[n.Alias]
		if !isComplete {
			return fmt.Errorf("line %d: an alias is inside the value that it refers to: remove it", n.Line)
		}
		e.total += size
	} else {
		e.total += 1 + len(n.Value)/valueBytes
	}
	if e.total > valuesMax {
		return fmt.Errorf("line %d: aliases expand the file to more than %d values: use fewer of them", n.Line,
			valuesMax)
	}
	for _, child := range n.Content {
		if err := e.add(child); err != nil {
			return err
		}
	}
	if n.Anchor != "" {
		e.sizes[n] = e.total - before
	}
	return nil
}
