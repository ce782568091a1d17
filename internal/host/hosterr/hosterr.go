// Package hosterr has the causes of host's errors that the simulator distinguishes, and the public API does not.
package hosterr

import "errors"

// Each is a part of the text of the errors that wrap it.
var (
	ErrNoOtherMember = errors.New("there is no other member")
	ErrOldBinary     = errors.New("start this member with the newer binary")
	ErrSessionWindow = errors.New("the session still has an open command too far back; complete or release it first")

	ErrNoMemberHasResult = errors.New("no member has it")
)
