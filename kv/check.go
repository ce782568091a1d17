package kv

import "github.com/tidwall/btree"

// txnDepthMax bounds how deep transactions nest, counting the outermost. etcd has no such bound. But there each
// level, except an empty one, uses up at least one of the operations that its limit allows, 128 by default.
const txnDepthMax = 129

// Limits are what a server is configured to accept. They are checked before a command is proposed, and never when
// it is applied: members may be configured differently, and must not differ in what they apply.
type Limits struct {
	// TxnOpsMax bounds the compares of a Txn, and the operations of each branch. A nested Txn gets what its parent
	// has left. Zero is etcd's default, 128.
	TxnOpsMax int
}

// Check returns the error that etcd returns for the command before it looks at the data, or nil.
func (c Command) Check(limits Limits) error {
	if err := c.checkKind(); err != nil {
		return err
	}
	switch {
	case c.Put != nil:
		return c.Put.Check()
	case c.DeleteRange != nil:
		return c.DeleteRange.Check()
	case c.Txn != nil:
		return c.Txn.Check(limits)
	case c.LeaseGrant != nil:
		return c.LeaseGrant.Check()
	case c.KeepLeases != nil:
		return c.KeepLeases.Check()
	case c.Alarm != nil:
		return c.Alarm.Check()
	case c.Auth != nil:
		return c.Auth.Check()
	}
	return nil
}

// checkKind checks that exactly one field is set.
func (c *Command) checkKind() error {
	return exactlyOne(c.Put != nil, c.DeleteRange != nil, c.Txn != nil, c.Compact != nil, c.Publish != nil,
		c.PeerURLs != nil, c.Forget != nil, c.LeaseGrant != nil, c.LeaseRevoke != nil, c.KeepLeases != nil,
		c.Alarm != nil, c.Auth != nil)
}

func exactlyOne(set ...bool) error {
	n := 0
	for _, s := range set {
		if s {
			n++
		}
	}
	if n != 1 {
		return ErrInvalidCommand
	}
	return nil
}

// Check returns the error that etcd returns for the request before it looks at the data, or nil.
func (r *RangeRequest) Check() error {
	if len(r.Key) == 0 {
		return ErrEmptyKey
	}
	if r.SortOrder < SortNone || r.SortOrder > SortDescend || r.SortTarget < SortByKey || r.SortTarget > SortByValue {
		return ErrInvalidSortOption
	}
	return nil
}

// Check returns the error that etcd returns for the request before it looks at the data, or nil.
func (r *PutRequest) Check() error {
	switch {
	case len(r.Key) == 0:
		return ErrEmptyKey
	case r.IgnoreValue && len(r.Value) != 0:
		return ErrValueProvided
	case r.IgnoreLease && r.Lease != 0:
		return ErrLeaseProvided
	}
	return nil
}

// Check returns the error that etcd returns for the request before it looks at the data, or nil.
func (r *DeleteRangeRequest) Check() error {
	if len(r.Key) == 0 {
		return ErrEmptyKey
	}
	return nil
}

// Check returns the error that etcd returns for the request before it looks at the data, or nil.
func (r *TxnRequest) Check(limits Limits) error {
	opsMax := limits.TxnOpsMax
	if opsMax == 0 {
		opsMax = 128
	}
	if err := r.check(opsMax, txnDepthMax); err != nil {
		return err
	}
	// After the limits, which bound what the search for duplicates costs.
	for _, branch := range [][]Op{r.Success, r.Failure} {
		if !mayConflict(branch) {
			continue // the usual transaction, for which the sets would be most of the check
		}
		if _, _, err := checkDuplicates(branch); err != nil {
			return err
		}
	}
	return nil
}

// mayConflict reports whether operations have more than one write, or a nested transaction.
func mayConflict(ops []Op) bool {
	writes := 0
	for i := range ops {
		if ops[i].Range == nil {
			writes++
		}
		if writes > 1 || ops[i].Txn != nil {
			return true
		}
	}
	return false
}

// Check returns the error that etcd returns for the request before it looks at the data, or nil.
func (r *LeaseGrantRequest) Check() error {
	switch {
	case r.TTL > leaseTTLMax:
		return ErrLeaseTTLTooLarge
	case r.ID == 0 || r.TTL < 1:
		return ErrInvalidLease
	}
	return nil
}

// Check returns ErrInvalidLease if the request names no member, or no new token.
func (r *KeepLeasesRequest) Check() error {
	if r.Member == 0 || r.Token == 0 || r.Token == r.After {
		return ErrInvalidLease
	}
	return nil
}

// Check returns ErrInvalidAlarm if there is no such type of alarm.
func (r *AlarmRequest) Check() error {
	if r.Type != AlarmNoSpace && r.Type != AlarmCorrupt {
		return ErrInvalidAlarm
	}
	return nil
}

// ReadOnly reports whether the transaction writes nothing, however its compares go. As in etcd, a transaction that
// contains another one does not count as read-only.
func (r *TxnRequest) ReadOnly() bool {
	for _, branch := range [][]Op{r.Success, r.Failure} {
		for i := range branch {
			if branch[i].Range == nil {
				return false
			}
		}
	}
	return true
}

// check checks everything but duplicate keys.
func (r *TxnRequest) check(opsMax, depthMax int) error {
	ops := max(len(r.Compare), len(r.Success), len(r.Failure))
	if ops > opsMax || depthMax == 0 {
		return ErrTooManyOps
	}
	for i := range r.Compare {
		if err := r.Compare[i].check(); err != nil {
			return err
		}
	}
	for _, branch := range [][]Op{r.Success, r.Failure} {
		for i := range branch {
			if err := branch[i].check(opsMax-ops, depthMax-1); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *Compare) check() error {
	if len(c.Key) == 0 {
		return ErrEmptyKey
	}
	if c.Result < CompareEqual || c.Result > CompareNotEqual || c.Target < CompareVersion || c.Target > CompareLease {
		return ErrInvalidCompare
	}
	return nil
}

func (o *Op) check(opsMax, depthMax int) error {
	if *o == (Op{}) {
		return ErrKeyNotFound // sic: etcd returns this
	}
	if err := exactlyOne(o.Range != nil, o.Put != nil, o.DeleteRange != nil, o.Txn != nil); err != nil {
		return err
	}
	switch {
	case o.Range != nil:
		return o.Range.Check()
	case o.Put != nil:
		return o.Put.Check()
	case o.DeleteRange != nil:
		return o.DeleteRange.Check()
	default:
		return o.Txn.check(opsMax, depthMax)
	}
}

// checkDuplicates rejects operations that put a key twice, or put a key that they delete. It returns what they put
// and delete. It accepts and rejects exactly what etcd does, which is not quite what one would expect:
//   - Both branches of one nested transaction may put the same key. Only one of them will run.
//   - A put in one nested transaction and a delete in a later one at the same level pass. The other way round they
//     fail.
//   - A delete with the range end "\x00" covers nothing here, so a put beside it passes.
//
// The store gives each change of a transaction its own sub-revision, so all of these have a defined meaning.
func checkDuplicates(ops []Op) (map[string]struct{}, *intervals, error) {
	puts, deletes := map[string]struct{}{}, &intervals{}
	for i := range ops {
		if d := ops[i].DeleteRange; d != nil {
			deletes.add(d.Key, d.RangeEnd)
		}
	}
	for i := range ops {
		if ops[i].Txn == nil {
			continue
		}
		if err := checkNested(ops[i].Txn, puts, deletes); err != nil {
			return nil, nil, err
		}
	}
	for i := range ops {
		p := ops[i].Put
		if p == nil {
			continue
		}
		key := string(p.Key)
		if _, ok := puts[key]; ok || deletes.contain(key) {
			return nil, nil, ErrDuplicateKey
		}
		puts[key] = struct{}{}
	}
	return puts, deletes, nil
}

// checkNested checks a nested transaction against what its parent puts and deletes, and adds to both.
func checkNested(txn *TxnRequest, puts map[string]struct{}, deletes *intervals) error {
	thenPuts, thenDeletes, err := checkDuplicates(txn.Success)
	if err != nil {
		return err
	}
	elsePuts, elseDeletes, err := checkDuplicates(txn.Failure)
	if err != nil {
		return err
	}
	for key := range thenPuts {
		if _, ok := puts[key]; ok || deletes.contain(key) {
			return ErrDuplicateKey
		}
	}
	for key := range elsePuts {
		if _, ok := puts[key]; ok || deletes.contain(key) {
			return ErrDuplicateKey
		}
	}
	for key := range thenPuts {
		puts[key] = struct{}{}
	}
	for key := range elsePuts {
		puts[key] = struct{}{}
	}
	deletes.addAll(thenDeletes)
	deletes.addAll(elseDeletes)
	return nil
}

// intervals is a set of keys, stored as intervals [begin, end) that do not touch each other.
type intervals struct {
	ends btree.Map[string, string] // end by begin
}

// add adds the keys of a delete, as etcd's search for duplicates sees it.
func (s *intervals) add(key, rangeEnd []byte) {
	begin, end := string(key), string(rangeEnd)
	if end == "" {
		end = begin + "\x00"
	}
	if begin < end {
		s.addInterval(begin, end)
	}
}

func (s *intervals) addInterval(begin, end string) {
	// Merge the intervals that overlap or touch this one: at most one that starts before it, and all that start
	// inside it.
	var swallowed []string
	s.ends.Descend(begin, func(b, e string) bool {
		if e >= begin {
			swallowed = append(swallowed, b)
			begin, end = b, max(e, end)
		}
		return false
	})
	s.ends.Ascend(begin, func(b, e string) bool {
		if b > end {
			return false
		}
		swallowed = append(swallowed, b)
		end = max(e, end)
		return true
	})
	for _, b := range swallowed {
		s.ends.Delete(b)
	}
	s.ends.Set(begin, end)
}

func (s *intervals) addAll(other *intervals) {
	other.ends.Scan(func(begin, end string) bool {
		s.addInterval(begin, end)
		return true
	})
}

func (s *intervals) contain(key string) bool {
	found := false
	s.ends.Descend(key, func(_, end string) bool {
		found = key < end
		return false
	})
	return found
}
