// Package a adds. Use it to add.
package a

import (
	"github.com/balsa-raft/balsa/b"
	"github.com/balsa-raft/balsa/internal/c"
)

type Node[T any] struct {
	funcs[T] // want "shows funcs"
	plain
	named funcs[T]
}

type (
	funcs[T any] struct{}
	plain        struct{}
)

// Linked is a [b.Options].
type Linked = b.Options

// Bare has options.
type Bare = b.Options // want "must link to [b.Options]"

// Hidden is a [c.Size].
type Hidden = c.Size // want "Bytes int"

// Generic has a type parameter.
type Generic[T any] = c.List[T] // want "type List []T"

// Defined is a size.
//
// Definition:
//
//	type Size struct {
//		Bytes int
//	}
type Defined = c.Size
