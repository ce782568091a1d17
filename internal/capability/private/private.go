// Package private lets a public type offer a capability to Balsa's other packages without an exported method, which
// would be a promise to users, and which their types would inherit by embedding.
package private

// Capability is embedded, under an unexported alias, by the type that offers a T.
type Capability[T any] struct {
	owner any
	value T
}

// Offer returns the Capability to embed in owner, which must be a pointer.
func Offer[T any](owner any, value T) Capability[T] { return Capability[T]{owner, value} }

// Provider is a type that embeds a Capability.
type Provider[T any] interface{ capability() Capability[T] }

func (c Capability[T]) capability() Capability[T] { return c }

// Of returns what v offers, or the zero T. A type that only embeds the owner offers nothing: the capability would
// bypass the methods that it overrides.
func Of[T any](v any) (value T) {
	p, ok := v.(Provider[T])
	if !ok {
		return value
	}
	defer func() { _ = recover() }() // v may embed a nil pointer to the owner
	if c := p.capability(); c.owner == v {
		return c.value
	}
	return value
}
