package watch

import "hash/maphash"

// unbounded is the end of a range that has no upper bound.
const unbounded = ""

// ranges maps a key to its subscribers: a hash map for single keys, and an interval tree for ranges. In this package T
// is an interest or a watcher.
type ranges[T comparable] struct {
	keys map[string]set[T]
	root *node[T]
	len  int // number of subscriptions
}

// add subscribes to [key, end) or, if single is set, to key alone.
func (r *ranges[T]) add(key, end string, single bool, sub T) {
	r.len++
	if !single {
		r.root = r.root.add(key, end, sub)
		return
	}
	if r.keys == nil {
		r.keys = map[string]set[T]{}
	}
	subs := r.keys[key]
	subs.add(sub)
	r.keys[key] = subs
}

// remove undoes one add.
func (r *ranges[T]) remove(key, end string, single bool, sub T) {
	r.len--
	if !single {
		r.root = r.root.remove(key, end, sub)
		return
	}
	subs := r.keys[key]
	if subs.remove(sub); len(subs.all) > 0 {
		r.keys[key] = subs
	} else {
		delete(r.keys, key)
	}
}

// visit calls f with each subscriber to the key, once for each of its matching ranges.
func (r *ranges[T]) visit(key string, f func(T)) {
	for _, sub := range r.keys[key].all {
		f(sub)
	}
	r.root.visit(key, f)
}

// each calls f with each subscriber, once for each of its ranges.
func (r *ranges[T]) each(f func(T)) {
	for _, subs := range r.keys {
		for _, sub := range subs.all {
			f(sub)
		}
	}
	r.root.each(f)
}

// node is a node of an interval tree, implemented as a treap. It is a search tree by start and then end, and a heap by
// the hashes of the ranges. The hashes keep it balanced for any insertion order.
type node[T comparable] struct {
	start, end  string
	maxEnd      string // the greatest end in this subtree
	hash        uint64
	subs        set[T]
	left, right *node[T]
}

var seed = maphash.MakeSeed()

// before reports whether the end a comes before the end b.
func before(a, b string) bool { return a != unbounded && (b == unbounded || a < b) }

func (n *node[T]) visit(key string, f func(T)) {
	for n != nil && before(key, n.maxEnd) {
		n.left.visit(key, f)
		if key < n.start {
			return
		}
		if before(key, n.end) {
			for _, sub := range n.subs.all {
				f(sub)
			}
		}
		n = n.right
	}
}

func (n *node[T]) each(f func(T)) {
	for ; n != nil; n = n.right {
		n.left.each(f)
		for _, sub := range n.subs.all {
			f(sub)
		}
	}
}

// order is negative if the range comes before the node's, and zero if it is the same.
func (n *node[T]) order(start, end string) int {
	switch {
	case start == n.start && end == n.end:
		return 0
	case start < n.start, start == n.start && before(end, n.end):
		return -1
	}
	return 1
}

func (n *node[T]) add(start, end string, sub T) *node[T] {
	if n == nil {
		hash := maphash.Comparable(seed, [2]string{start, end})
		return &node[T]{start: start, end: end, maxEnd: end, hash: hash, subs: set[T]{all: []T{sub}}}
	}
	switch order := n.order(start, end); {
	case order == 0:
		n.subs.add(sub)
	case order < 0:
		n.left = n.left.add(start, end, sub)
		if n.left.hash > n.hash {
			n = n.rotateRight()
		}
	default:
		n.right = n.right.add(start, end, sub)
		if n.right.hash > n.hash {
			n = n.rotateLeft()
		}
	}
	n.updateMaxEnd()
	return n
}

func (n *node[T]) remove(start, end string, sub T) *node[T] {
	if n == nil {
		return nil
	}
	switch order := n.order(start, end); {
	case order < 0:
		n.left = n.left.remove(start, end, sub)
	case order > 0:
		n.right = n.right.remove(start, end, sub)
	default:
		if n.subs.remove(sub); len(n.subs.all) == 0 {
			return join(n.left, n.right)
		}
	}
	n.updateMaxEnd()
	return n
}

// join merges two treaps. All ranges of a must sort before all of b.
func join[T comparable](a, b *node[T]) *node[T] {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	case a.hash > b.hash:
		a.right = join(a.right, b)
		a.updateMaxEnd()
		return a
	}
	b.left = join(a, b.left)
	b.updateMaxEnd()
	return b
}

func (n *node[T]) rotateRight() *node[T] {
	up := n.left
	n.left, up.right = up.right, n
	n.updateMaxEnd()
	return up
}

func (n *node[T]) rotateLeft() *node[T] {
	up := n.right
	n.right, up.left = up.left, n
	n.updateMaxEnd()
	return up
}

// updateMaxEnd recomputes maxEnd after a change below the node.
func (n *node[T]) updateMaxEnd() {
	n.maxEnd = n.end
	for _, child := range [...]*node[T]{n.left, n.right} {
		if child != nil && before(n.maxEnd, child.maxEnd) {
			n.maxEnd = child.maxEnd
		}
	}
}
