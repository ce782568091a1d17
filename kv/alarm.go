package kv

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
)

// AlarmType is what an alarm says of a member; its values are etcd's.
type AlarmType int32

// The types of alarms.
const (
	// AlarmNoSpace: the member's store is full. While there is such an alarm, no member takes what makes the store
	// grow.
	AlarmNoSpace AlarmType = 1
	// AlarmCorrupt: the member's data differ from the others'. While there is such an alarm, no member changes any
	// data.
	AlarmCorrupt AlarmType = 2
)

// Alarm says that something is wrong with a member, and holds for the whole cluster.
type Alarm struct {
	Type   AlarmType
	Member uint64
}

// AlarmRequest raises an alarm, or ends it. It is no error if that is so already.
//
// An alarm can have two causes: a person, or a program that acts for one, and the member's quota. It lasts as long
// as it has one of them. A quota ends only what it has raised itself. A person ends the alarm whatever its causes.
type AlarmRequest struct {
	Alarm
	Off   bool
	Quota bool // it is the quota that asks
}

// alarmsMax bounds the alarms, because a request can name any number as a member.
const alarmsMax = 1000

// alarmCauses is a set of causes.
type alarmCauses byte

const (
	causedByHand alarmCauses = 1 << iota
	causedByQuota
	causesEnd
)

// alarms is what the store knows of alarms.
type alarms struct {
	requests uint64 // how many there were, also those that changed nothing: the log has them
	on       map[Alarm]alarmCauses
}

func (r *AlarmRequest) cause() alarmCauses {
	if r.Quota {
		return causedByQuota
	}
	return causedByHand
}

// after returns the causes that the alarm has after the request.
func (a *alarms) after(r *AlarmRequest) alarmCauses {
	switch causes := a.on[r.Alarm]; {
	case !r.Off:
		return causes | r.cause()
	case r.Quota:
		return causes &^ causedByQuota
	default:
		return 0
	}
}

// ask applies an AlarmRequest that has passed Check.
func (a *alarms) ask(r *AlarmRequest) error {
	a.requests++
	switch causes := a.after(r); {
	case causes == 0:
		delete(a.on, r.Alarm)
	case a.on[r.Alarm] == 0 && len(a.on) >= alarmsMax:
		return ErrTooManyAlarms
	default:
		a.on[r.Alarm] = causes
	}
	return nil
}

// reject returns the error with which the alarms reject a command, or nil. The texts are etcd's, and so is what
// they forbid.
func (a *alarms) reject(c *Command) error {
	if len(a.on) == 0 {
		return nil
	}
	ofClients := c.Put != nil || c.DeleteRange != nil || c.Txn != nil || c.Compact != nil ||
		c.LeaseGrant != nil || c.LeaseRevoke != nil
	if ofClients && a.any(AlarmCorrupt) {
		return ErrCorrupt
	}
	if a.any(AlarmNoSpace) && c.Growth() > 0 {
		return ErrNoSpace
	}
	return nil
}

func (a *alarms) any(t AlarmType) bool {
	for alarm := range a.on {
		if alarm.Type == t {
			return true
		}
	}
	return false
}

// sorted returns the alarms by type, and then by member.
func (a *alarms) sorted() []Alarm {
	return slices.SortedFunc(maps.Keys(a.on), compareAlarms)
}

func compareAlarms(a, b Alarm) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Member, b.Member))
}

func (a *alarms) copy() alarms { return alarms{requests: a.requests, on: maps.Clone(a.on)} }

// Alarms returns the alarms that are on, by type and then by member.
func (s *Store) Alarms() []Alarm {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.shownAlarms().sorted()
}

// QuotaAlarms returns the members whose quota has raised AlarmNoSpace and has not ended it, in order.
func (s *Store) QuotaAlarms() (members []uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, a := range s.shownAlarms().sorted() {
		if a.Type == AlarmNoSpace && s.shownAlarms().on[a]&causedByQuota != 0 {
			members = append(members, a.Member)
		}
	}
	return members
}

// AlarmIs reports whether an AlarmRequest would change nothing.
func (s *Store) AlarmIs(r AlarmRequest) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.shownAlarms().after(&r) == s.shownAlarms().on[r.Alarm]
}

// Refuses returns the error with which the active alarms would reject the command, ErrNoSpace or ErrCorrupt,
// or nil.
func (s *Store) Refuses(c Command) error {
	if !s.glance.alarmed.Load() {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.shownAlarms().reject(&c)
}

// leaseGrowth is what a lease counts for in Growth.
const leaseGrowth = 64

// Growth returns about how many bytes the store grows at most by the command. It is 0 for a command that a full
// store takes.
func (c Command) Growth() int64 {
	switch {
	case c.Put != nil:
		return c.Put.growth()
	case c.Txn != nil:
		return c.Txn.growth()
	case c.LeaseGrant != nil:
		return leaseGrowth
	}
	return 0
}

func (r *PutRequest) growth() int64 {
	added := version{value: r.Value}
	return chainBytes + int64(len(r.Key)) + added.bytes()
}

func (r *TxnRequest) growth() int64 {
	var branches [2]int64
	for i, ops := range [...][]Op{r.Success, r.Failure} {
		for j := range ops {
			switch {
			case ops[j].Put != nil:
				branches[i] += ops[j].Put.growth()
			case ops[j].Txn != nil:
				branches[i] += ops[j].Txn.growth()
			}
		}
	}
	return max(branches[0], branches[1])
}

// append appends the payload of the alarms block.
func (a *alarms) append(b []byte) []byte {
	b = binary.AppendUvarint(b, a.requests)
	b = binary.AppendUvarint(b, uint64(len(a.on)))
	for _, alarm := range a.sorted() {
		b = append(appendAlarm(b, alarm), byte(a.on[alarm]))
	}
	return b
}

func appendAlarm(b []byte, a Alarm) []byte {
	return binary.AppendUvarint(binary.AppendVarint(b, int64(a.Type)), a.Member)
}

func (d *decoder) alarm() Alarm {
	return Alarm{Type: AlarmType(d.int32()), Member: d.uvarint()}
}

// alarmsBlock reads the alarms block.
func (l *loader) alarmsBlock(d *decoder) {
	a := &l.alarms
	if a.requests = d.uvarint(); d.err == nil && (a.requests == 0 || a.requests > numberMax) {
		d.fail("%d requests for alarms are out of range", a.requests)
	}
	var last Alarm
	n := d.count(3)
	for range n {
		alarm, causes := d.alarm(), alarmCauses(d.byte())
		request := AlarmRequest{Alarm: alarm, Quota: causes == causedByQuota}
		switch {
		case d.err != nil:
			return
		case compareAlarms(alarm, last) <= 0:
			d.fail("alarm %d of member %x comes after alarm %d of member %x",
				alarm.Type, alarm.Member, last.Type, last.Member)
			return
		case request.Check() != nil || causes == 0 || causes >= causesEnd:
			d.fail("alarm %d of member %x has invalid causes %d", alarm.Type, alarm.Member, causes)
			return
		}
		last, a.on[alarm] = alarm, causes
	}
	if d.err == nil && (n > alarmsMax || uint64(n) > a.requests) {
		d.fail("%d alarms after %d requests are too many", n, a.requests)
	}
}
