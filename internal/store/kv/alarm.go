package kv

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
)

// AlarmType is the kind of an alarm; its values are etcd's.
type AlarmType int32

// The types of alarms.
const (
	// AlarmNoSpace: the member's store is full. While this alarm is active, all members reject commands that would grow
	// the store.
	AlarmNoSpace AlarmType = 1
	// AlarmCorrupt: the member's data differs from the other members'. While this alarm is active, no member changes
	// any data.
	AlarmCorrupt AlarmType = 2
)

// Alarm reports a problem of one member. It affects the whole cluster.
type Alarm struct {
	Type   AlarmType
	Member uint64
}

// AlarmRequest activates or deactivates an alarm. It is idempotent.
//
// An alarm can have two causes: an operator's request, and the member's quota. It stays active while either cause
// remains. The quota clears only its own cause, and an operator clears both.
type AlarmRequest struct {
	Alarm
	Off   bool
	Quota bool // the request comes from the quota check, not from an operator
}

// alarmsMax bounds the alarms, because a request can name any number as a member.
const alarmsMax = 1000

// alarmCauses is a set of causes.
type alarmCauses byte

const (
	causedByOperator alarmCauses = 1 << iota
	causedByQuota
	causesEnd
)

// alarms is the store's alarm table.
type alarms struct {
	requests uint64 // number of requests in the log, including those that changed nothing
	active   map[Alarm]alarmCauses
}

func (r *AlarmRequest) cause() alarmCauses {
	if r.Quota {
		return causedByQuota
	}
	return causedByOperator
}

// causesAfter returns the causes that the alarm would have after the request.
func (a *alarms) causesAfter(r *AlarmRequest) alarmCauses {
	switch causes := a.active[r.Alarm]; {
	case !r.Off:
		return causes | r.cause()
	case r.Quota:
		return causes &^ causedByQuota
	default:
		return 0
	}
}

// apply applies an AlarmRequest that has passed Check.
func (a *alarms) apply(r *AlarmRequest) error {
	a.requests++
	switch causes := a.causesAfter(r); {
	case causes == 0:
		delete(a.active, r.Alarm)
	case a.active[r.Alarm] == 0 && len(a.active) >= alarmsMax:
		return ErrTooManyAlarms
	default:
		a.active[r.Alarm] = causes
	}
	return nil
}

// reject returns the error with which the active alarms reject a command, or nil. The rules and texts are etcd's.
func (a *alarms) reject(c *Command) error {
	if len(a.active) == 0 {
		return nil
	}
	fromClient := c.Put != nil || c.DeleteRange != nil || c.Txn != nil || c.Compact != nil ||
		c.LeaseGrant != nil || c.LeaseRevoke != nil
	if fromClient && a.any(AlarmCorrupt) {
		return ErrCorrupt
	}
	if a.any(AlarmNoSpace) && c.Growth() > 0 {
		return ErrNoSpace
	}
	return nil
}

func (a *alarms) any(t AlarmType) bool {
	for alarm := range a.active {
		if alarm.Type == t {
			return true
		}
	}
	return false
}

// sorted returns the alarms by type, and then by member.
func (a *alarms) sorted() []Alarm {
	return slices.SortedFunc(maps.Keys(a.active), compareAlarms)
}

func compareAlarms(a, b Alarm) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Member, b.Member))
}

func (a *alarms) copy() alarms { return alarms{requests: a.requests, active: maps.Clone(a.active)} }

// Alarms returns the active alarms, sorted by type and then by member.
func (s *Store) Alarms() []Alarm {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.visibleAlarms().sorted()
}

// QuotaAlarms returns the sorted IDs of the members with an active AlarmNoSpace that their quota has raised.
func (s *Store) QuotaAlarms() (members []uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, a := range s.visibleAlarms().sorted() {
		if a.Type == AlarmNoSpace && s.visibleAlarms().active[a]&causedByQuota != 0 {
			members = append(members, a.Member)
		}
	}
	return members
}

// AlarmIs reports whether the alarm is already in the requested state, so that the request would be a no-op.
func (s *Store) AlarmIs(r AlarmRequest) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.visibleAlarms().causesAfter(&r) == s.visibleAlarms().active[r.Alarm]
}

// Refuses returns the error with which the active alarms would reject the command, ErrNoSpace or ErrCorrupt,
// or nil.
func (s *Store) Refuses(c Command) error {
	if !s.gauges.alarmed.Load() {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.visibleAlarms().reject(&c)
}

// leaseGrowth is the estimated size of a lease, for Growth.
const leaseGrowth = 64

// Growth returns an approximate upper bound on the bytes that the command adds to the store. It is 0 for a command that
// a full store accepts.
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

// putGrowth is what a put counts for beyond its key and value. It is well above storedBytes, the overhead in Size.
const putGrowth = 240

func (r *PutRequest) growth() int64 { return putGrowth + int64(len(r.Key)+len(r.Value)) }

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
	b = binary.AppendUvarint(b, uint64(len(a.active)))
	for _, alarm := range a.sorted() {
		b = append(appendAlarm(b, alarm), byte(a.active[alarm]))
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
func (l *snapshotLoader) alarmsBlock(d *decoder) {
	a := &l.alarms
	if a.requests = d.uvarint(); d.err == nil && (a.requests == 0 || a.requests > numberMax) {
		d.fail("alarm request count %d is out of range", a.requests)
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
		last, a.active[alarm] = alarm, causes
	}
	if d.err == nil && (n > alarmsMax || uint64(n) > a.requests) {
		d.fail("too many alarms: %d after %d requests", n, a.requests)
	}
}
