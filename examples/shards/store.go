package main

import (
	"encoding/gob"
	"io"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa"
)

// command is a command to a shard.
type command struct {
	Do    string // one of the constants below, which list the fields that they use
	Key   string
	Value []byte
	To    string
	Pairs map[string][]byte
	Last  bool
}

const (
	put    = "put"    // set Key to Value
	remove = "remove" // delete Key

	// These split a shard: see split.go.
	fill   = "fill"   // add Pairs, from the range [Key, To). The shard is complete after the Last ones
	freeze = "freeze" // reject writes to the keys from Key on
	cut    = "cut"    // delete those keys
)

// outcome is the result of a command.
type outcome int

const (
	done    outcome = iota
	notHere         // no effect: the shard does not own the key, or the key is frozen
	gone            // the keys to freeze already belong to another shard
)

// store is the state machine of a shard.
type store struct {
	mu sync.Mutex
	pairs
}

// pairs is a shard's data, and its progress in being filled and split.
type pairs struct {
	From, To string // as in shard
	Complete bool   // it has received all its initial keys
	Frozen   string // the first key that rejects writes; empty if none does
	Values   map[string][]byte
	Bytes    int // of all keys and values
}

func newStore() *store { return &store{pairs: pairs{Values: map[string][]byte{}}} }

// owns reports whether the shard owns a key, whether or not it has a value.
func (p *pairs) owns(key string) bool {
	return p.Complete && key >= p.From && (p.To == "" || key < p.To)
}

// Apply applies commands.
func (s *store) Apply(batch iter.Seq[balsa.Entry[command, outcome]]) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := range batch {
		e.Reply(s.apply(e.Command))
	}
	return nil
}

func (p *pairs) apply(c command) outcome {
	writable := p.owns(c.Key) && (p.Frozen == "" || c.Key < p.Frozen)
	switch {
	case c.Do == put && writable:
		p.set(c.Key, c.Value)
	case c.Do == remove && writable:
		p.delete(c.Key)
	case c.Do == fill && !p.Complete:
		p.From, p.To, p.Complete = c.Key, c.To, c.Last
		for key, value := range c.Pairs {
			p.set(key, value)
		}
	case c.Do == freeze && p.owns(c.Key) && (p.Frozen == "" || p.Frozen == c.Key):
		p.Frozen = c.Key
	case c.Do == freeze && p.Complete && p.To == c.Key:
		return gone
	case c.Do == cut && p.Frozen != "" && p.Frozen == c.Key:
		for key := range p.Values {
			if key >= c.Key {
				p.delete(key)
			}
		}
		p.To, p.Frozen = c.Key, ""
	default:
		return notHere
	}
	return done
}

func (p *pairs) set(key string, value []byte) {
	p.delete(key)
	p.Values[key] = value
	p.Bytes += len(key) + len(value)
}

func (p *pairs) delete(key string) {
	if value, ok := p.Values[key]; ok {
		delete(p.Values, key)
		p.Bytes -= len(key) + len(value)
	}
}

// get returns the value of a key. owned reports whether this shard owns the key.
func (s *store) get(key string) (value []byte, found, owned bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	value, found = s.Values[key]
	return value, found, s.owns(key)
}

// above returns the pairs from a key on.
func (s *store) above(key string) map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	above := maps.Clone(s.Values)
	maps.DeleteFunc(above, func(k string, _ []byte) bool { return k < key })
	return above
}

// size returns the shard's size in bytes, and whether it has received all its initial keys.
func (s *store) size() (bytes int, complete bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Bytes, s.Complete
}

// middle returns the key that splits the bytes in half, or none if there are fewer than two keys.
func (s *store) middle() (middle string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := 0
	for i, key := range slices.Sorted(maps.Keys(s.Values)) {
		if i > 0 {
			middle = key
		}
		if before += len(key) + len(s.Values[key]); before > s.Bytes/2 && i > 0 {
			break
		}
	}
	return middle
}

// Snapshot writes the current pairs. The copy shares the values, which are never modified.
func (s *store) Snapshot() (func(io.Writer) error, error) {
	snapshot := s.pairs
	snapshot.Values = maps.Clone(snapshot.Values)
	return func(w io.Writer) error { return gob.NewEncoder(w).Encode(snapshot) }, nil
}

// Restore replaces all pairs.
func (s *store) Restore(r io.Reader) error {
	restored := pairs{Values: map[string][]byte{}}
	if err := gob.NewDecoder(r).Decode(&restored); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pairs = restored
	return nil
}
