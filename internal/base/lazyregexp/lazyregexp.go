// Package lazyregexp compiles regular expressions at their first use. Every command of the binary would otherwise
// compile all package-level expressions when it starts.
package lazyregexp

import (
	"os"
	"regexp"
	"strings"
	"sync"
)

// inTest avoids testing.Testing, which would link package testing into the binary.
var inTest = len(os.Args) > 0 && strings.HasSuffix(strings.TrimSuffix(os.Args[0], ".exe"), ".test")

// New returns a function that returns the compiled expression, and panics if it is invalid. In a test New itself
// panics, or an invalid expression on a rare path would go unnoticed.
func New(expression string) func() *regexp.Regexp {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
	if inTest {
		compiled()
	}
	return compiled
}
