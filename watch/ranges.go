package watch

import (
	"hash/maphash"
	"slices"
)

// unbounded is the end of a range that has no upper bound.
const unbounded = ""

// ranges maps a key to its subscribers: a hash map for single keys, and an interval tree for ranges. In this package T
// is a stream or a watcher.
type ranges[T comparable] struct {
	keys map[string]subscribers[T]
	root *node[T]
	len  int // number of subscriptions
}

// subscribers is a multiset of the subscribers to one range.
type subscribers[T comparable] []subscription[T]

type subscription[T comparable] struct {
	subscriber T
	count      int
}

func (s subscribers[T]) add(sub T) subscribers[T] {
	for i := range s {
		if s[i].subscriber == sub {
			s[i].count++
			return s
		}
	}
	return append(s, subscription[T]{sub, 1})
}

func (s subscribers[T]) remove(sub T) subscribers[T] {
	i := slices.IndexFunc(s, func(i subscription[T]) bool { return i.subscriber == sub })
	if i < 0 {
		return s
	}
	if s[i].count--; s[i].count > 0 {
		return s
	}
	last := len(s) - 1
	s[i], s[last] = s[last], subscription[T]{}
	return s[:last]
}

// add subscribes to [key, end) or, if single is set, to key alone.
func (r *ranges[T]) add(key, end string, single bool, sub T) {
	r.len++
	if !single {
		r.root = r.root.add(key, end, sub)
		return
	}
	if r.keys == nil {
		r.keys = map[string]subscribers[T]{}
	}
	r.keys[key] = r.keys[key].add(sub)
}

// remove undoes one add.
func (r *ranges[T]) remove(key, end string, single bool, sub T) {
	r.len--
	if !single {
		r.root = r.root.remove(key, end, sub)
		return
	}
	if rest := r.keys[key].remove(sub); len(rest) > 0 {
		r.keys[key] = rest
	} else {
		delete(r.keys, key)
	}
}

// visit calls f with each subscriber to the key, once for each of its matching ranges.
func (r *ranges[T]) visit(key string, f func(T)) {
	for _, i := range r.keys[key] {
		f(i.subscriber)
	}
	r.root.visit(key, f)
}

// node is a node of an interval tree, implemented as a treap. It is a search tree by start and then end, and a heap by
// the hashes of the ranges. The hashes keep it balanced for any insertion order.
type node[T comparable] struct {
	start, end  string
	maxEnd      string // the greatest end in this subtree
	hash        uint64
	subs        subscribers[T]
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
			for _, i := range n.subs {
				f(i.subscriber)
			}
		}
		n = n.right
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
		return &node[T]{start: start, end: end, maxEnd: end, hash: hash, subs: subscribers[T]{{sub, 1}}}
	}
	switch order := n.order(start, end); {
	case order == 0:
		n.subs = n.subs.add(sub)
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
		if n.subs = n.subs.remove(sub); len(n.subs) == 0 {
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
