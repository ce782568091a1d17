package auth

import (
	"hash/maphash"
	"iter"
)

// table is a persistent treap, sorted by name. A change copies one path, and shares all other nodes with the old table.
// The nil table is empty.
//
// The B-tree of package kv does not fit: copying it modifies the original, and it cannot list its differences.
type table[V comparable] struct {
	name        string
	value       V
	priority    uint64 // at least that of each descendant
	left, right *table[V]
}

// prioritySeed keeps chosen names from unbalancing a table. Only the shape of a table depends on it.
var prioritySeed = maphash.MakeSeed()

// get returns the zero value if there is no such name.
func (t *table[V]) get(name string) (value V) {
	for t != nil {
		switch {
		case name == t.name:
			return t.value
		case name < t.name:
			t = t.left
		default:
			t = t.right
		}
	}
	return value
}

// with returns the table in which name has the value. The zero value removes the name.
func (t *table[V]) with(name string, value V) *table[V] {
	var zero V
	if value == zero {
		return t.without(name)
	}
	return t.insert(&table[V]{name: name, value: value, priority: maphash.String(prioritySeed, name)})
}

func (t *table[V]) insert(added *table[V]) *table[V] {
	switch {
	case t == nil || added.name == t.name || added.priority > t.priority:
		added.left, _, added.right = t.split(added.name)
		return added
	case added.name < t.name:
		return t.withChildren(t.left.insert(added), t.right)
	}
	return t.withChildren(t.left, t.right.insert(added))
}

func (t *table[V]) without(name string) *table[V] {
	switch {
	case t == nil:
		return nil
	case name == t.name:
		return t.left.join(t.right)
	case name < t.name:
		return t.withChildren(t.left.without(name), t.right)
	}
	return t.withChildren(t.left, t.right.without(name))
}

func (t *table[V]) withChildren(left, right *table[V]) *table[V] {
	if left == t.left && right == t.right {
		return t
	}
	next := *t
	next.left, next.right = left, right
	return &next
}

// split returns the tables of the lesser and of the greater names, and the value of name.
func (t *table[V]) split(name string) (lesser *table[V], value V, greater *table[V]) {
	switch {
	case t == nil:
		return nil, value, nil
	case name == t.name:
		return t.left, t.value, t.right
	case name < t.name:
		lesser, value, greater = t.left.split(name)
		return lesser, value, t.withChildren(greater, t.right)
	}
	lesser, value, greater = t.right.split(name)
	return t.withChildren(t.left, lesser), value, greater
}

// join returns the union with a table of greater names.
func (t *table[V]) join(greater *table[V]) *table[V] {
	switch {
	case t == nil:
		return greater
	case greater == nil:
		return t
	case t.priority > greater.priority:
		return t.withChildren(t.left, t.right.join(greater))
	}
	return greater.withChildren(t.join(greater.left), greater.right)
}

// all returns the values, sorted by name.
func (t *table[V]) all() iter.Seq[V] { return func(yield func(V) bool) { t.walk(yield) } }

func (t *table[V]) walk(yield func(V) bool) bool {
	return t == nil || t.left.walk(yield) && yield(t.value) && t.right.walk(yield)
}

// appendChanged appends the names whose values differ in the two tables, in order. It skips the subtrees that they
// share. Otherwise each change would cost as much as the whole table, because a store calls it for each.
func (t *table[V]) appendChanged(names []string, other *table[V]) []string {
	if t == other {
		return names
	}
	if t == nil || other != nil && other.priority > t.priority {
		t, other = other, t
	}
	lesser, value, greater := other.split(t.name)
	names = t.left.appendChanged(names, lesser)
	if value != t.value {
		names = append(names, t.name)
	}
	return t.right.appendChanged(names, greater)
}
