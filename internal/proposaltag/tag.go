// Package proposaltag lets one member await the result of a command that another one proposes. The request for that
// travels in the context of Propose, so that it is no part of the public API.
package proposaltag

import (
	"context"
	"crypto/rand"
)

// Tag replaces the header of a command in the log. To a member that does not expect it, it is the origin and the ID of
// another member's proposal. At most one command may be proposed with a tag.
type Tag [16]byte

// New returns a random tag.
func New() *Tag {
	t := new(Tag)
	rand.Read(t[:]) // never fails
	t[0] |= 1       // an origin of zero marks a session's entry
	return t
}

// Parse returns nil unless New could have returned these bytes.
func Parse(b string) *Tag {
	if len(b) != len(Tag{}) || b[0]&1 == 0 {
		return nil
	}
	return (*Tag)([]byte(b))
}

// Use is what a call of Propose does with a tag.
type Use struct {
	Tag *Tag
	// Delegate, if set, replaces the proposal. It is called once the member awaits the tag, and must not block.
	Delegate func()
}

type key struct{}

// With returns the context for one call of Propose.
func With(ctx context.Context, u Use) context.Context { return context.WithValue(ctx, key{}, u) }

// Of returns the zero Use for an ordinary proposal.
func Of(ctx context.Context) Use {
	u, _ := ctx.Value(key{}).(Use)
	return u
}
