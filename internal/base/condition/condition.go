// Package condition classifies what keeps a member from serving. The library's errors carry a Kind. Exit codes,
// restarts, probes, metrics and diagnoses derive from that, and never from an error's text.
package condition

import (
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// Condition is an error with a kind and a remedy.
type Condition struct {
	Kind   Kind
	Cause  error
	Remedy remedy.Remedy // sentences, without the last period; may be empty
	also   []error       // wrapped, but not shown
}

// New returns a condition. It also wraps the errors in also, without showing them.
func New(kind Kind, cause error, advice remedy.Remedy, also ...error) error {
	return &Condition{kind, cause, advice, also}
}

// Invalidf is fmt.Errorf with the kind Invalid.
func Invalidf(format string, args ...any) error {
	return New(Invalid, fmt.Errorf(format, args...), nil)
}

// Sentinel is errors.New with a kind.
func Sentinel(kind Kind, text string) error { return New(kind, errors.New(text), nil) }

func (c *Condition) Error() string { return c.Cause.Error() + c.suffix() }

func (c *Condition) suffix() string {
	if len(c.Remedy) == 0 {
		return ""
	}
	return ". " + c.Remedy.String()
}

func (c *Condition) Unwrap() []error { return append([]error{c.Cause}, c.also...) }

var _ remedy.Carrier = (*Condition)(nil)

// Steps leaves out those of the errors that are not shown.
func (c *Condition) Steps() remedy.Remedy { return remedy.Join(remedy.Of(c.Cause), c.Remedy) }

// Of returns the kind of the outermost condition in err, or "".
func Of(err error) Kind {
	if c, ok := errors.AsType[*Condition](err); ok {
		return c.Kind
	}
	return ""
}

// ForServer replaces the remedy in err, which is written for an application, with the one for a server's operator.
func ForServer(err error, m Member) error {
	c, ok := errors.AsType[*Condition](err)
	if !ok || len(c.Kind.Hint(m)) == 0 {
		return err
	}
	cause, steps := err.Error(), remedy.Of(err)
	for inner := c; ok; inner, ok = errors.AsType[*Condition](inner.Cause) {
		cause = strings.Replace(cause, inner.suffix(), "", 1)
		steps = steps.Without(inner.Remedy)
	}
	return New(c.Kind, steps.In(cause), c.Kind.Remedy(m), err)
}
