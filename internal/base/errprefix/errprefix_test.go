package errprefix

import (
	"errors"
	"io"
	"io/fs"
	"testing"
)

func TestErrorf(t *testing.T) {
	a, b := errors.New("balsa: a"), errors.New("balsa: b")
	users := &fs.PathError{Op: "open", Path: "/var/balsa", Err: io.EOF}
	for want, err := range map[string]error{
		"balsa: a: b":                    Errorf("%w: %w", a, b),
		"balsa: open 1: a":               Errorf("balsa: open %d: %w", 1, a),
		"balsa: b: apply: a":             Errorf("%v: %w", b, Errorf("apply: %w", a)),
		"balsa: b: EOF\na":               Errorf("%w: %w", b, errors.Join(io.EOF, a)),
		"balsa: a: open /var/balsa: EOF": Errorf("%w: %w", a, users),
		"balsa: a: balsa: a name":        Errorf("%w: %s", a, "balsa: a name"),
		"balsa: a: <nil>":                Errorf("%w: %v", a, (*fs.PathError)(nil)),
	} {
		if err.Error() != want || !errors.Is(err, a) {
			t.Errorf("got %q, want %q; wraps a: %v", err, want, errors.Is(err, a))
		}
	}
	if err := Errorf("%w: %v", a, b); errors.Unwrap(err) != a || errors.Is(err, b) {
		t.Errorf("%v must wrap only a", err)
	}
	var got *fs.PathError
	if !errors.As(Errorf("%w: %w", a, users), &got) || got != users {
		t.Errorf("errors.As found %v", got)
	}
}
