package raft

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"unsafe"
)

// clone returns a copy of a core that shares no mutable state with it. Entry data, configurations and the contents of
// Config are immutable, and are shared.
func (r *Raft) clone() *Raft {
	c := *r
	c.log.runs = slices.Clone(r.log.runs)
	c.log.cache.blocks = slices.Clone(r.log.cache.blocks)
	for i, b := range c.log.cache.blocks {
		c.log.cache.blocks[i] = slices.Clone(b)
	}
	c.votesGranted, c.votesDenied = maps.Clone(r.votesGranted), maps.Clone(r.votesDenied)
	c.peers = slices.Clone(r.peers)
	for i, p := range c.peers {
		q := *p
		q.inflight = slices.Clone(p.inflight)
		if p.catchUp != nil {
			q.catchUp = p.catchUp.Clone()
		}
		c.peers[i] = &q
	}
	c.disk.saves, c.disk.withheld = slices.Clone(r.disk.saves), slices.Clone(r.disk.withheld)
	s := &c.reads
	s.early, s.next, s.current = slices.Clone(s.early), slices.Clone(s.next), slices.Clone(s.current)
	s.waiting, s.asked = slices.Clone(s.waiting), slices.Clone(s.asked)
	s.earlier = slices.Clone(s.earlier)
	c.forwards.probes = slices.Clone(r.forwards.probes)
	c.lease.rounds = slices.Clone(r.lease.rounds)
	c.forwards.unacknowledged = slices.Clone(r.forwards.unacknowledged)
	c.inflow.streams = slices.Clone(r.inflow.streams)
	c.rejectedChanges = slices.Clone(r.rejectedChanges)
	c.members.configurations = slices.Clone(r.members.configurations)
	q := &c.members.quorum
	q.voters, q.old = slices.Clone(q.voters), slices.Clone(q.old)
	c.members.incarnations = maps.Clone(r.members.incarnations)
	c.effects = Effects{} // they are drained after every input
	c.scratch = nil
	return &c
}

// neverChanged lists the field paths that a core and its clone may share.
var neverChanged = map[string]bool{
	".config.Configuration.Members":                        true, // "It is never changed in place"
	".peers[].loaded":                                      true, // only resliced
	".config.Labels":                                       true, // only read
	".lostLog.Members.Members":                             true,
	".members.configurations[].Configuration.Members":      true,
	".rejectedChanges[].Unreachable":                       true,
	".config.Rand":                                         true, // always the same number
	".log.cache.blocks[][].Data":                           true, // immutable once appended
	".disk.withheld[].Envelope.Message":                    true,
	".forwards.unacknowledged[].ForwardProposals.Commands": true,
	".forwards.unacknowledged[].ids":                       true,
}

// TestCloneSharesNothing fails when the core gains a field that its clone would share.
func TestCloneSharesNothing(t *testing.T) {
	r := filledRaft()
	c := r.clone()
	for _, path := range shared("", reflect.ValueOf(r).Elem(), reflect.ValueOf(c).Elem()) {
		t.Errorf("a core and its clone share %s: copy it in clone, or say in neverChanged why nobody changes it", path)
	}
	c.effects, c.scratch = r.effects, r.scratch
	if !reflect.DeepEqual(r, c) {
		t.Error("a clone is not equal to its core")
	}
}

// TestSharedIsSeen: the test above detects what a shallow copy shares.
func TestSharedIsSeen(t *testing.T) {
	r := filledRaft()
	c := *r
	found := shared("", reflect.ValueOf(r).Elem(), reflect.ValueOf(&c).Elem())
	wanted := []string{".log.runs", ".votesGranted", ".peers", ".disk.saves", ".reads.asked", ".members.incarnations"}
	for _, want := range wanted {
		if !slices.Contains(found, want) {
			t.Errorf("a plain copy shares %s, which is not seen", want)
		}
	}
}

// filledRaft returns a core in which every field, however deeply nested, has an arbitrary non-zero value.
func filledRaft() *Raft {
	r := &Raft{}
	fill(reflect.ValueOf(r).Elem())
	return r
}

func fill(v reflect.Value) {
	v = writable(v)
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key)
		fill(value)
		v.SetMapIndex(key, value)
	case reflect.Interface:
		for _, x := range []any{TimeoutNow{Term: 1}, &fixedRand{}, error(&TransferError{})} {
			if reflect.TypeOf(x).Implements(v.Type()) {
				v.Set(reflect.ValueOf(x))
				return
			}
		}
		panic(fmt.Sprintf("no known implementation of %v", v.Type()))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("x")
	case reflect.Int, reflect.Int64:
		v.SetInt(1)
	case reflect.Uint8, reflect.Uint32, reflect.Uint64:
		v.SetUint(1)
	default:
		panic(fmt.Sprintf("a field is of kind %v", v.Kind()))
	}
}

// writable makes v settable, even if it is an unexported field.
func writable(v reflect.Value) reflect.Value {
	return reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr())).Elem()
}

// shared returns the paths at which two values of the same shape alias each other.
func shared(path string, a, b reflect.Value) (found []string) {
	if neverChanged[path] || path == ".effects" || path == ".scratch" {
		return nil
	}
	switch a.Kind() {
	case reflect.Struct:
		for i := range a.NumField() {
			found = append(found, shared(path+"."+a.Type().Field(i).Name, a.Field(i), b.Field(i))...)
		}
	case reflect.Slice:
		if a.UnsafePointer() == b.UnsafePointer() {
			return []string{path}
		}
		found = shared(path+"[]", a.Index(0), b.Index(0))
	case reflect.Pointer:
		if a.UnsafePointer() == b.UnsafePointer() {
			return []string{path}
		}
		found = shared(path, a.Elem(), b.Elem())
	case reflect.Map:
		if a.UnsafePointer() == b.UnsafePointer() {
			return []string{path}
		}
	case reflect.Interface:
		return []string{path}
	}
	return found
}
