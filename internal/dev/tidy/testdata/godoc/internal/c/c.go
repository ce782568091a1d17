// Package c has sizes.
package c

type Size struct{ Bytes int }

type List[T any] []T
