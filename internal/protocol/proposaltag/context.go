package proposaltag

import "context"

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
