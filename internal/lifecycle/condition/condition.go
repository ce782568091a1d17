// Package condition classifies what keeps a member from serving. The library's errors carry a Kind. Exit codes,
// restarts, probes, metrics and diagnoses derive from that, and never from an error's text.
package condition

import (
	"errors"
	"strings"
)

// Condition is an error with a kind and a remedy.
type Condition struct {
	Kind   Kind
	Cause  error
	Remedy string  // sentences, without the last period; may be empty
	also   []error // wrapped, but not shown
}

// New returns a condition. It also wraps the errors in also, without showing them.
func New(kind Kind, cause error, remedy string, also ...error) error {
	return &Condition{kind, cause, remedy, also}
}

// Sentinel is errors.New with a kind.
func Sentinel(kind Kind, text string) error { return New(kind, errors.New(text), "") }

func (c *Condition) Error() string { return c.Cause.Error() + c.suffix() }

func (c *Condition) suffix() string {
	if c.Remedy == "" {
		return ""
	}
	return ". " + c.Remedy
}

func (c *Condition) Unwrap() []error { return append([]error{c.Cause}, c.also...) }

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
	if !ok || hints[c.Kind] == "" {
		return err
	}
	cause := err.Error()
	for inner := c; ok; inner, ok = errors.AsType[*Condition](inner.Cause) {
		cause = strings.Replace(cause, inner.suffix(), "", 1)
	}
	return New(c.Kind, errors.New(cause), c.Kind.Remedy(m), err)
}
