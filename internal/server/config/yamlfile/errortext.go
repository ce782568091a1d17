package yamlfile

import (
	"bytes"
	"fmt"
	"sort"
	"strings"
)

// withLine adds the line to an error of the parser that lacks it: one in line 1, at a control character, or at an
// unknown anchor. The parser's errors have only a text, so the line is the first up to which the text has that error.
func withLine[T any](err error, text []byte) error {
	if strings.Contains(err.Error(), "line ") {
		return err
	}
	lines := bytes.SplitAfter(text, []byte("\n"))
	line := sort.Search(len(lines), func(n int) bool {
		_, errPart := decode[T](bytes.Join(lines[:n], nil))
		return errPart != nil && errPart.Error() == err.Error()
	})
	return fmt.Errorf("line %d: %w", line, err)
}
