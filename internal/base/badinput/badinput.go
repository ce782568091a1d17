// Package badinput lets the packages below the commands blame an error on the operator's input. The command then has
// the exit code for invalid input. The settings of a member have condition.Invalid instead.
package badinput

import "fmt"

// Error means that the command fails again until its flags, arguments or input change. Its text says which.
type Error struct{ Err error }

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Errorf is fmt.Errorf for an *Error.
func Errorf(format string, args ...any) error { return &Error{fmt.Errorf(format, args...)} }
