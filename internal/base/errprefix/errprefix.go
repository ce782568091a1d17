// Package errprefix wraps errors so that the library's prefix, "balsa: ", appears once in their text.
package errprefix

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

const prefix = "balsa: "

// Errorf is fmt.Errorf, but moves the prefix of the errors among args to the start of the text. It wraps the same
// errors. The rest of their text is unchanged, because it may be the application's.
func Errorf(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	bare, found := slices.Clone(args), false
	for i, arg := range args {
		if text, ok := cutPrefix(arg); ok {
			bare[i], found = errors.New(text), true
		}
	}
	if !found {
		return err
	}
	text := prefix + fmt.Errorf(strings.TrimPrefix(format, prefix), bare...).Error()
	if many, ok := err.(multiError); ok {
		return &wrapErrors{text, many.Unwrap()}
	}
	return &wrapError{text, errors.Unwrap(err)}
}

// Trim returns the text of err without the prefix, for use within another text.
func Trim(err error) string {
	text, _ := cutPrefix(err)
	return text
}

// cutPrefix returns the text of arg without the prefix, and reports whether arg is an error that has it.
func cutPrefix(arg any) (text string, found bool) {
	if _, ok := arg.(error); !ok {
		return "", false
	}
	whole := fmt.Sprint(arg) // Error could panic for a nil pointer
	text = strings.TrimPrefix(whole, prefix)
	if _, ok := arg.(multiError); ok { // errors.Join puts each error on its own line
		text = strings.ReplaceAll(text, "\n"+prefix, "\n")
	}
	return text, text != whole
}

type multiError interface{ Unwrap() []error }

type wrapError struct {
	text string
	err  error
}

func (e *wrapError) Error() string { return e.text }
func (e *wrapError) Unwrap() error { return e.err }

type wrapErrors struct {
	text string
	errs []error
}

func (e *wrapErrors) Error() string   { return e.text }
func (e *wrapErrors) Unwrap() []error { return e.errs }
