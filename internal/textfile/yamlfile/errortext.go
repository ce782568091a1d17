package yamlfile

import (
	"bytes"
	"fmt"
	"sort"
	"strings"
)

// withLine adds the line to an error of the parser that lacks it: one in line 1, at a control character, or at an
// unknown anchor. The parser's errors have only a text, so the line is the first up to which the text has that error.
func withLine(err error, text []byte) error {
	if strings.Contains(err.Error(), "line ") {
		return err
	}
	line := sort.Search(bytes.Count(text, []byte("\n"))+1, func(n int) bool {
		_, errPart := parse(firstLines(text, n))
		return errPart != nil && errPart.Error() == err.Error()
	})
	return fmt.Errorf("line %d: %w", line, err)
}

func firstLines(text []byte, n int) []byte {
	end := 0
	for range n {
		end += bytes.IndexByte(text[end:], '\n') + 1
	}
	return text[:end]
}
