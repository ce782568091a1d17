package main

import (
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"slices"
	"sort"
	"sync"

	"github.com/balsa-raft/balsa"
)

// shard is a key range and the Raft group that stores it.
type shard struct {
	ID       balsa.GroupID
	From, To string // the range [From, To); an empty To means no upper bound

	// Parent is the shard being split, while this one receives the upper part of its keys: see split.go. Until then the
	// parent owns the keys. Zero means that this shard owns them.
	Parent balsa.GroupID `json:",omitempty"`

	Hosts    []balsa.NodeID // its replicas; during a move, the last one is the destination
	Founders []balsa.NodeID // its initial hosts: see balsa.GroupConfig
	Returned []balsa.NodeID `json:",omitempty"` // initial hosts that it left and later moved back to
	Leaving  balsa.NodeID   `json:",omitempty"` // the source host of a move; zero if it is not moving
	Moves    int            // moves started so far, so that completing an old move cannot complete a new one
}

// isOn reports whether a host should have a replica of the shard.
func (s shard) isOn(host balsa.NodeID) bool {
	return s.Leaving == host || slices.Contains(s.Hosts, host)
}

// serving returns the hosts that serve the shard. The destination of a move does so once it has caught up.
func (s shard) serving() []balsa.NodeID {
	if s.Leaving == 0 {
		return s.Hosts
	}
	return append(slices.Clone(s.Hosts[:len(s.Hosts)-1]), s.Leaving)
}

// plan is the cluster's metadata: its hosts, and the placement of its shards.
type plan struct {
	Hosts  []balsa.NodeID
	Shards []shard       // sorted by From; a shard that is being split is followed by its upper part
	Last   balsa.GroupID // the newest shard's ID; IDs are never reused
}

// find returns the shard that owns a key. Before the first plan exists, that shard has no hosts.
func (p plan) find(key string) (s shard) {
	i := sort.Search(len(p.Shards), func(i int) bool { return p.Shards[i].From > key }) - 1
	if i > 0 && p.Shards[i].Parent != 0 {
		i--
	}
	if i >= 0 {
		s = p.Shards[i]
	}
	return s
}

// shard returns the shard with an ID and, if it is being split, the one that receives the upper part of its keys.
func (p plan) shard(id balsa.GroupID) (s, upper shard) {
	for _, other := range p.Shards {
		switch id {
		case other.ID:
			s = other
		case other.Parent:
			upper = other
		}
	}
	return s, upper
}

// order is a command to the directory. Its result is the reason for a rejection, or empty.
type order struct {
	Do    string // one of the constants below, which list the fields that they use
	Shard balsa.GroupID
	Key   string
	Hosts []balsa.NodeID
	From  balsa.NodeID
	To    balsa.NodeID
	Moves int
}

const (
	bootstrap = "begin"     // Hosts are the initial hosts, and get one shard with all keys
	admit     = "admit"     // add Hosts
	split     = "split"     // split Shard at Key
	hasSplit  = "has split" // Shard has received all keys of its parent's upper part
	move      = "move"      // move Shard from the host From to the host To
	hasMoved  = "has moved" // Shard's move number Moves is complete
)

// directory is the state machine that holds the plan. Every host is a member of its group, so lookups are local.
type directory struct {
	mu      sync.Mutex
	plan    plan
	changed chan struct{} // closed when the plan changes
}

func newDirectory() *directory {
	return &directory{changed: make(chan struct{})}
}

// current returns this host's copy of the plan, and a channel that is closed when it changes.
func (d *directory) current() (plan, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.plan
	p.Shards = slices.Clone(p.Shards) // orders modify them in place
	return p, d.changed
}

// find returns the shard that owns a key in this host's copy of the plan, and a channel as current does.
func (d *directory) find(key string) (shard, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.plan.find(key), d.changed
}

// Apply applies orders.
func (d *directory) Apply(batch iter.Seq[balsa.Entry[order, string]]) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for e := range batch {
		e.Reply(d.plan.apply(e.Command))
	}
	close(d.changed)
	d.changed = make(chan struct{})
	return nil
}

func (p *plan) apply(o order) (rejection string) {
	i := slices.IndexFunc(p.Shards, func(s shard) bool { return s.ID == o.Shard })
	switch {
	case o.Do == bootstrap:
		if len(p.Shards) == 0 {
			p.Last = firstShard
			p.Hosts, p.Shards = o.Hosts, []shard{{ID: p.Last, Hosts: o.Hosts, Founders: o.Hosts}}
		}
	case len(p.Shards) == 0:
		return "the initial hosts have not bootstrapped yet"
	case o.Do == admit:
		for _, id := range o.Hosts {
			if !slices.Contains(p.Hosts, id) {
				p.Hosts = append(slices.Clone(p.Hosts), id)
			}
		}
	case i < 0:
		return fmt.Sprintf("there is no shard %d", o.Shard)
	case o.Do == split:
		return p.split(i, o.Key)
	case o.Do == move:
		return p.move(i, o.From, o.To)
	case o.Do == hasSplit:
		if s := &p.Shards[i]; s.Parent != 0 { // otherwise this is a duplicate from another host
			p.Shards[i-1].To, s.Parent = s.From, 0
		}
	case o.Do == hasMoved:
		if s := &p.Shards[i]; s.Moves == o.Moves {
			s.Leaving = 0
		}
	default:
		return fmt.Sprintf("unknown order %q", o.Do)
	}
	return ""
}

// split starts to split a shard. The new one starts on the same hosts.
func (p *plan) split(i int, key string) (rejection string) {
	s := p.Shards[i]
	if key <= s.From || s.To != "" && key >= s.To {
		return fmt.Sprintf("shard %d has no keys on both sides of %q", s.ID, key)
	}
	if p.isBusy(i) {
		return fmt.Sprintf("shard %d is being split or moved", s.ID)
	}
	p.Last++
	upper := shard{ID: p.Last, From: key, To: s.To, Parent: s.ID, Hosts: s.Hosts, Founders: s.Hosts}
	p.Shards = slices.Insert(p.Shards, i+1, upper)
	return ""
}

// move starts to move a shard.
func (p *plan) move(i int, from, to balsa.NodeID) (rejection string) {
	s := &p.Shards[i]
	if !slices.Contains(p.Hosts, to) || !slices.Contains(s.Hosts, from) || slices.Contains(s.Hosts, to) {
		return fmt.Sprintf("shard %d cannot move from host %x to %x: it is on %x", s.ID, from, to, s.Hosts)
	}
	if p.isBusy(i) {
		return fmt.Sprintf("shard %d is being split or moved", s.ID)
	}
	s.Hosts = append(slices.DeleteFunc(slices.Clone(s.Hosts), func(h balsa.NodeID) bool { return h == from }), to)
	if slices.Contains(s.Founders, to) && !slices.Contains(s.Returned, to) {
		s.Returned = append(slices.Clone(s.Returned), to)
	}
	s.Leaving = from
	s.Moves++
	return ""
}

// isBusy reports whether a shard is moving, is being split, or is still receiving its keys.
func (p *plan) isBusy(i int) bool {
	s, upper := p.shard(p.Shards[i].ID)
	return s.Leaving != 0 || s.Parent != 0 || upper.ID != 0
}

// Snapshot writes the current plan.
func (d *directory) Snapshot() (func(io.Writer) error, error) {
	text, err := json.Marshal(d.plan)
	return func(w io.Writer) error { _, err := w.Write(text); return err }, err
}

// Restore replaces the plan.
func (d *directory) Restore(r io.Reader) error {
	var p plan
	if err := json.NewDecoder(r).Decode(&p); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.changed)
	d.plan, d.changed = p, make(chan struct{})
	return nil
}
