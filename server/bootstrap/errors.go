package bootstrap

import "fmt"

// Reason says what kind of an Error it is.
type Reason int

const (
	// Invalid: a setting is wrong, or contradicts the cluster or the data folder.
	Invalid Reason = iota + 1
	// Unreachable: no server has answered that could say which member this is.
	Unreachable
	// Removed: the cluster has no such member any more. The next start ends in the same way.
	Removed
	// FolderLost: the cluster knows this member with another data folder. The next start ends in the same way.
	FolderLost
	// Diverged: this member's state differs from the majority's. The next start ends in the same way.
	Diverged
)

// Error says why a server did not start, or has stopped, and what people can do about it.
type Error struct {
	Reason Reason
	text   string
	cause  error
}

func (e *Error) Error() string { return e.text }

// Unwrap returns the error of package balsa that this one explains, or nil.
func (e *Error) Unwrap() error { return e.cause }

func failure(r Reason, format string, args ...any) *Error {
	return &Error{Reason: r, text: fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) *Error { return failure(Invalid, format, args...) }
