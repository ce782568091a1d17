package private

// Funcs is embedded, under an unexported alias, by a public type whose package has functions for Balsa's other
// packages. They are the methods of T, an empty struct.
type Funcs[T any] struct{}

func (Funcs[T]) funcs() (funcs T) { return funcs }

// FuncsOf returns the functions of a type that embeds Funcs. The compiler infers T, and checks each call:
//
//	private.FuncsOf[*server.Server]().Open(ctx, config, options)
func FuncsOf[Owner interface{ funcs() T }, T any]() (funcs T) { return funcs }
