package kv

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"
	"sort"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

// model is a naive reference implementation of the store: a list of all changes ever made. It replays them to find the
// state at a revision.
type model struct {
	current, compacted int64
	changes            []modelChange
	disk               []modelChange // what etcd has on disk after its compactions, for HashKV
	pending            int           // changes of the command being applied
	leases             []Lease
	granted            uint64
	lessor             Keeper
	alarms             map[Alarm][2]bool // raised by an operator, by the quota
	auth               *auth.State
}

type modelChange struct {
	main, sub int64
	key       string
	deleted   bool
	kv        KeyValue
}

func newModel() *model {
	return &model{current: 1, compacted: -1, alarms: map[Alarm][2]bool{}, auth: auth.New()}
}

func (m *model) record(c modelChange) {
	c.main, c.sub = m.current+1, int64(m.pending)
	m.pending++
	m.changes = append(m.changes, c)
	m.disk = append(m.disk, c)
}

// latest is the state that the operations of the running command see and report.
func (m *model) latest() int64 {
	if m.pending > 0 {
		return m.current + 1
	}
	return m.current
}

func (m *model) state(revision int64) map[string]KeyValue {
	state := map[string]KeyValue{}
	for _, c := range m.changes {
		if c.main > revision {
			break
		}
		if c.deleted {
			delete(state, c.key)
		} else {
			state[c.key] = c.kv
		}
	}
	return state
}

func (m *model) find(key, end []byte, revision int64) []KeyValue {
	state := m.state(revision)
	var found []KeyValue
	for _, k := range slices.Sorted(maps.Keys(state)) {
		b := []byte(k)
		switch {
		case len(end) == 0 && !bytes.Equal(b, key):
		case bytes.Compare(b, key) < 0:
		case len(end) > 0 && !bytes.Equal(end, []byte{0}) && bytes.Compare(b, end) >= 0:
		default:
			found = append(found, state[k])
		}
	}
	return found
}

func (m *model) checkRevision(revision int64) error {
	switch {
	case revision == 0:
		return nil
	case revision > m.current:
		return ErrFutureRevision
	case revision < m.compacted:
		return ErrCompacted
	}
	return nil
}

func (m *model) rangeKeys(r RangeRequest) RangeResponse {
	at := m.latest()
	if r.Revision > 0 {
		at = r.Revision
	}
	kvs := m.find(r.Key, r.RangeEnd, at)
	response := RangeResponse{Revision: m.latest(), Count: int64(len(kvs))}
	if r.CountOnly {
		return response
	}
	unlimited := r.SortOrder != SortNone || r.MinModRevision != 0 || r.MaxModRevision != 0 ||
		r.MinCreateRevision != 0 || r.MaxCreateRevision != 0
	if !unlimited && r.Limit > 0 && int64(len(kvs)) > r.Limit+1 {
		kvs = kvs[:r.Limit+1]
	}
	kvs = slices.DeleteFunc(kvs, func(kv KeyValue) bool {
		return r.MinModRevision != 0 && kv.ModRevision < r.MinModRevision ||
			r.MaxModRevision != 0 && kv.ModRevision > r.MaxModRevision ||
			r.MinCreateRevision != 0 && kv.CreateRevision < r.MinCreateRevision ||
			r.MaxCreateRevision != 0 && kv.CreateRevision > r.MaxCreateRevision
	})
	sort.SliceStable(kvs, func(i, j int) bool {
		a, b := kvs[i], kvs[j]
		if r.SortOrder == SortDescend {
			a, b = b, a
		}
		switch r.SortTarget {
		case SortByVersion:
			return a.Version < b.Version
		case SortByCreate:
			return a.CreateRevision < b.CreateRevision
		case SortByMod:
			return a.ModRevision < b.ModRevision
		case SortByValue:
			return bytes.Compare(a.Value, b.Value) < 0
		}
		return bytes.Compare(a.Key, b.Key) < 0
	})
	if r.Limit > 0 && int64(len(kvs)) > r.Limit {
		kvs, response.More = kvs[:r.Limit], true
	}
	for _, kv := range kvs {
		if r.KeysOnly {
			kv.Value = nil
		}
		response.KVs = append(response.KVs, kv)
	}
	return response
}

func (m *model) checkPut(p *PutRequest) error {
	if p.Lease != 0 && m.lease(p.Lease) == nil {
		return ErrLeaseNotFound
	}
	if (p.IgnoreValue || p.IgnoreLease) && len(m.find(p.Key, nil, m.current)) == 0 {
		return ErrKeyNotFound
	}
	return nil
}

func (m *model) put(p *PutRequest) *PutResponse {
	kv := KeyValue{
		Key: p.Key, Value: p.Value, CreateRevision: m.current + 1, ModRevision: m.current + 1, Version: 1,
		Lease: p.Lease,
	}
	response := &PutResponse{Revision: m.current + 1}
	if previous := m.find(p.Key, nil, m.current+1); len(previous) > 0 {
		kv.CreateRevision, kv.Version = previous[0].CreateRevision, previous[0].Version+1
		if p.IgnoreValue {
			kv.Value = previous[0].Value
		}
		if p.IgnoreLease {
			kv.Lease = previous[0].Lease
		}
		if p.PrevKV {
			response.PrevKV = &previous[0]
		}
	}
	m.record(modelChange{key: string(p.Key), kv: kv})
	return response
}

func (m *model) deleteRange(d *DeleteRangeRequest) *DeleteRangeResponse {
	victims := m.find(d.Key, d.RangeEnd, m.current+1)
	for _, kv := range victims {
		m.record(modelChange{key: string(kv.Key), deleted: true})
	}
	response := &DeleteRangeResponse{Revision: m.latest(), Deleted: int64(len(victims))}
	if d.PrevKV {
		response.PrevKVs = victims
	}
	return response
}

func (m *model) holds(c Compare) bool {
	kvs := m.find(c.Key, c.RangeEnd, m.current)
	if len(kvs) == 0 {
		if c.Target == CompareValue {
			return false
		}
		kvs = []KeyValue{{}}
	}
	for _, kv := range kvs {
		var order int
		switch c.Target {
		case CompareVersion:
			order = cmp.Compare(kv.Version, c.Number)
		case CompareCreate:
			order = cmp.Compare(kv.CreateRevision, c.Number)
		case CompareMod:
			order = cmp.Compare(kv.ModRevision, c.Number)
		case CompareLease:
			order = cmp.Compare(kv.Lease, c.Number)
		case CompareValue:
			order = bytes.Compare(kv.Value, c.Value)
		}
		ok := map[CompareResult]bool{
			CompareEqual: order == 0, CompareNotEqual: order != 0, CompareGreater: order > 0, CompareLess: order < 0,
		}
		if !ok[c.Result] {
			return false
		}
	}
	return true
}

// chosen returns the branch that runs. All compares of a transaction are evaluated at m.current, the state before the
// transaction.
func (m *model) chosen(t *TxnRequest) (ops []Op, succeeded bool) {
	for _, c := range t.Compare {
		if !m.holds(c) {
			return t.Failure, false
		}
	}
	return t.Success, true
}

func (m *model) checkTxn(t *TxnRequest) error {
	ops, _ := m.chosen(t)
	for _, o := range ops {
		var err error
		switch {
		case o.Range != nil:
			err = m.checkRevision(o.Range.Revision)
		case o.Put != nil:
			err = m.checkPut(o.Put)
		case o.Txn != nil:
			err = m.checkTxn(o.Txn)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (m *model) txn(t *TxnRequest) *TxnResponse {
	ops, succeeded := m.chosen(t)
	response := &TxnResponse{Succeeded: succeeded}
	for _, o := range ops {
		var result OpResponse
		switch {
		case o.Range != nil:
			r := m.rangeKeys(*o.Range)
			result.Range = &r
		case o.Put != nil:
			result.Put = m.put(o.Put)
		case o.DeleteRange != nil:
			result.DeleteRange = m.deleteRange(o.DeleteRange)
		case o.Txn != nil:
			result.Txn = m.txn(o.Txn)
		}
		response.Responses = append(response.Responses, result)
	}
	return response
}

// apply applies a command that has passed Check.
func (m *model) apply(c Command) (r Response) {
	for alarm := range m.alarms {
		changes := c.Put != nil || c.DeleteRange != nil || c.Txn != nil || c.Compact != nil
		if alarm.Type == AlarmCorrupt && (changes || c.LeaseGrant != nil || c.LeaseRevoke != nil) {
			return Response{Err: ErrCorrupt}
		}
	}
	for alarm := range m.alarms {
		if alarm.Type == AlarmNoSpace && (c.Put != nil || c.LeaseGrant != nil || c.Txn != nil && puts(c.Txn)) {
			return Response{Err: ErrNoSpace}
		}
	}
	if err := m.permits(c); err != nil {
		return Response{Err: err}
	}
	switch {
	case c.Auth != nil:
		r.Err = m.changeAuth(c.Auth)
	case c.Alarm != nil:
		m.alarm(c.Alarm)
	case c.Put != nil:
		if r.Err = m.checkPut(c.Put); r.Err == nil {
			r.Put = m.put(c.Put)
		}
	case c.DeleteRange != nil:
		r.DeleteRange = m.deleteRange(c.DeleteRange)
	case c.Txn != nil:
		if r.Err = m.checkTxn(c.Txn); r.Err == nil {
			r.Txn = m.txn(c.Txn)
			r.Txn.Revision = m.latest()
		}
	case c.Compact != nil:
		switch {
		case c.Compact.Revision <= m.compacted:
			r.Err = ErrCompacted
		case c.Compact.Revision > m.current:
			r.Err = ErrFutureRevision
		default:
			m.compact(c.Compact.Revision)
			r.Compact = &CompactResponse{Revision: m.current}
		}
	case c.LeaseGrant != nil:
		if r.Err = ErrLeaseExists; m.lease(c.LeaseGrant.ID) == nil {
			m.granted++
			m.leases = append(m.leases, Lease{ID: c.LeaseGrant.ID, TTL: c.LeaseGrant.TTL, Grant: m.granted})
			r = Response{LeaseGrant: &LeaseGrantResponse{Revision: m.current}}
		}
	case c.LeaseRevoke != nil:
		r.LeaseRevoke, r.Err = m.revoke(c.LeaseRevoke)
	case c.KeepLeases != nil:
		if r.Err = ErrNotKeeper; c.KeepLeases.After == m.lessor.Token {
			m.lessor, r.Err = Keeper{c.KeepLeases.Member, c.KeepLeases.Token}, nil
		}
	}
	m.current = m.latest()
	m.pending = 0
	return r
}

func (m *model) alarm(r *AlarmRequest) {
	causes := m.alarms[r.Alarm]
	if r.Quota {
		causes[1] = !r.Off
	} else if causes[0] = !r.Off; r.Off {
		causes[1] = false
	}
	if m.alarms[r.Alarm] = causes; causes == [2]bool{} {
		delete(m.alarms, r.Alarm)
	}
}

// puts reports whether there is a put anywhere in the transaction, even in a branch that does not run.
func puts(t *TxnRequest) bool {
	return slices.ContainsFunc(slices.Concat(t.Success, t.Failure),
		func(o Op) bool { return o.Put != nil || o.Txn != nil && puts(o.Txn) })
}

func (m *model) lease(id int64) *Lease {
	for i := range m.leases {
		if m.leases[i].ID == id {
			return &m.leases[i]
		}
	}
	return nil
}

func (m *model) leaseKeys(id int64) (keys [][]byte) {
	for _, kv := range m.find([]byte{0}, []byte{0}, m.current) {
		if kv.Lease == id {
			keys = append(keys, kv.Key)
		}
	}
	return keys
}

func (m *model) revoke(r *LeaseRevokeRequest) (*LeaseRevokeResponse, error) {
	l := m.lease(r.ID)
	switch {
	case r.Keeper != 0 && r.Keeper != m.lessor.Token:
		return nil, ErrNotKeeper
	case l == nil || r.Grant != 0 && r.Grant != l.Grant:
		return nil, ErrLeaseNotFound
	}
	for _, key := range m.leaseKeys(r.ID) {
		m.record(modelChange{key: string(key), deleted: true})
	}
	m.leases = slices.DeleteFunc(m.leases, func(l Lease) bool { return l.ID == r.ID })
	return &LeaseRevokeResponse{Revision: m.latest()}, nil
}

// compact removes from disk what etcd's compaction removes. That is every version that is not the newest of its
// key at the revision. The newest is removed too if it is a tombstone from before the revision.
func (m *model) compact(revision int64) {
	m.compacted = revision
	newest := map[string]modelChange{}
	for _, c := range m.disk {
		if c.main <= revision {
			newest[c.key] = c
		}
	}
	m.disk = slices.DeleteFunc(m.disk, func(c modelChange) bool {
		n := newest[c.key]
		return c.main <= revision && (c.main != n.main || c.sub != n.sub || c.deleted && c.main < revision)
	})
}

// history returns the versions that have survived the compactions, in revision order.
func (m *model) history() (all []Change) {
	for _, c := range m.disk {
		now := eventVersionOf(c.kv)
		now.ModRevision = c.main
		all = append(all, Change{Key: c.key, Sub: int32(c.sub), Now: now})
	}
	return all
}

func (m *model) hashKV(revision int64) uint32 {
	keep := map[[2]int64]bool{}
	newest := map[string]modelChange{}
	for _, c := range m.disk {
		if c.main <= revision {
			newest[c.key] = c
		}
	}
	for _, c := range newest {
		if !c.deleted {
			keep[[2]int64{c.main, c.sub}] = true
		}
	}
	b := []byte("key")
	for _, c := range m.disk {
		if c.main > revision || c.main <= m.compacted && len(keep) > 0 && !keep[[2]int64{c.main, c.sub}] ||
			c.main == m.compacted && c.deleted {
			continue
		}
		b = binary.BigEndian.AppendUint64(b, uint64(c.main))
		b = binary.BigEndian.AppendUint64(append(b, '_'), uint64(c.sub))
		kv := c.kv
		if c.deleted {
			b = append(b, 't')
			kv = KeyValue{Key: []byte(c.key)}
		}
		b = append(b, 1<<3|2, byte(len(kv.Key))) // keys and values of the model are shorter than 128 bytes
		b = append(b, kv.Key...)
		for i, n := range []int64{kv.CreateRevision, kv.ModRevision, kv.Version} {
			if n != 0 {
				b = binary.AppendUvarint(append(b, byte(i+2)<<3), uint64(n))
			}
		}
		if len(kv.Value) > 0 {
			b = append(append(b, 5<<3|2, byte(len(kv.Value))), kv.Value...)
		}
		if kv.Lease != 0 {
			b = binary.AppendUvarint(append(b, 6<<3), uint64(kv.Lease))
		}
	}
	return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))
}
