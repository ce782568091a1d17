package host

import (
	"errors"
	"reflect"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// newKind is a waiter type that the package does not know. It waits until it is completed from outside.
type newKind struct{ future }

func (*newKind) start(*shardGroup) {}
func (*newKind) tick(*shardGroup)  {}

// calls are the ways to wait for a group.
var calls = []struct {
	name string
	kind any // the handle that callers wait on; nil if there is none
	// start starts a call that stays pending while no other member responds. done is closed when it completes.
	start func(m *member) (done <-chan struct{})
}{
	{"a new kind of waiter", nil, func(m *member) <-chan struct{} {
		w := &newKind{newFuture()}
		m.group.wait(w)
		return w.done
	}},
	{"a transfer", &Transfer{}, func(m *member) <-chan struct{} { return m.group.Transfer(2).Done() }},
	{"a drain", nil, func(m *member) <-chan struct{} {
		m.group.Propose(newProposal("under way"))
		return m.group.startDrain().done
	}},
	{"a change of the members", &MembersChange{}, func(m *member) <-chan struct{} {
		return m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 2).Members}).Done()
	}},
	{"a replacement", &Replacement{}, func(m *member) <-chan struct{} {
		// Or the call would be rejected at once, because that member is running.
		if g := m.group.onShard(); g != nil {
			g.raft.Replace(3, 99, true)
		}
		return m.group.Replace(3, 99).Done()
	}},
	{"a copy", &SnapshotRequest{}, func(m *member) <-chan struct{} {
		t, err := m.group.Copy(1 << 40)
		if err != nil {
			return closedChan
		}
		return t.Done()
	}},
	{"a read", &Read{}, func(m *member) <-chan struct{} {
		r, err := m.group.Read(Linearizable)
		if err != nil {
			return closedChan
		}
		return r.Done()
	}},
	{"a proposal", &Proposal{}, func(m *member) <-chan struct{} {
		p := newProposal("x")
		if m.group.Propose(p) != nil {
			return closedChan
		}
		return p.Done()
	}},
}

// TestEveryCallEnds: no caller waits for a group that has stopped, whatever the kind and the timing of its call.
func TestEveryCallEnds(t *testing.T) {
	for _, stop := range []struct {
		name string
		do   func(m *member)
	}{
		{"the group fails", func(m *member) { m.group.onShard().fail(errors.New("out of luck")) }},
		{"the host is closed", func(m *member) { m.host.Close() }},
		{"the group leaves", func(m *member) {
			m.group.Leave()
			m.work()
		}},
	} {
		for _, call := range calls {
			t.Run(call.name+", and "+stop.name, func(t *testing.T) {
				m := newCluster(t, 3).startAll().elect(1)
				before := call.start(m)
				m.step(PartShard)
				meanwhile := call.start(m)
				expect(t, "it has completed by itself", isClosed(before), false)
				stop.do(m)
				after := call.start(m)
				m.step(PartShard)
				expect(t, "it has completed", isClosed(before), true)
				expect(t, "one that the shard has not seen has completed", isClosed(meanwhile), true)
				expect(t, "one that comes later has completed", isClosed(after), true)
			})
		}
	}
}

// TestEveryCallIsListed: every type with a Done method that a method of Group takes or returns has a row in calls.
func TestEveryCallIsListed(t *testing.T) {
	listed := map[reflect.Type]bool{
		reflect.TypeFor[*Leaving](): true, // it outlasts the group: see TestLeaveEnds
	}
	for _, call := range calls {
		listed[reflect.TypeOf(call.kind)] = true
	}
	listed[reflect.TypeFor[*Leaving]()] = true // it fails the others: see TestLeave
	group, waits := reflect.TypeFor[*Group](), reflect.TypeFor[interface{ Done() <-chan struct{} }]()
	for i := range group.NumMethod() {
		f := group.Method(i).Type
		for _, of := range signature(f) {
			if of.Kind() == reflect.Pointer && of.Implements(waits) && !listed[of] {
				t.Errorf("Group.%s: %v is not listed", group.Method(i).Name, of)
			}
		}
	}
}

// signature returns the types of a function's arguments and results.
func signature(f reflect.Type) (types []reflect.Type) {
	for i := range f.NumIn() {
		types = append(types, f.In(i))
	}
	for i := range f.NumOut() {
		types = append(types, f.Out(i))
	}
	return types
}
