package shell

import (
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/escape"
)

// Indent starts a line that has only a command. Such a line must not be wrapped, or it could not be copied.
const Indent = "  "

// Step returns an instruction, given without its colon, and the commands that carry it out.
func Step(text string, commands ...string) string {
	return strings.Join(append([]string{text + ":"}, commands...), "\n"+Indent)
}

// Steps returns a numbered list. It skips empty steps.
func Steps(steps ...string) string {
	var lines []string
	for _, step := range steps {
		if step != "" {
			lines = append(lines, strconv.Itoa(len(lines)+1)+". "+step)
		}
	}
	return strings.Join(lines, "\n")
}

// Comment returns a comment for the end of a command. A line break in text would end it, and the rest would be run.
func Comment(text string) string {
	return "  # " + escape.Line(strings.Join(strings.Fields(text), " "))
}

// Path quotes a file name, which a command must not take for a flag.
func Path(name string) string {
	if strings.HasPrefix(name, "-") {
		name = "./" + name
	}
	return Quote(name)
}
