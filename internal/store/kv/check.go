package kv

import "github.com/tidwall/btree"

// txnDepthMax bounds the nesting depth of transactions, counting the outermost. etcd has no explicit bound, but each
// non-empty level uses up at least one operation of its limit, which is 128 by default.
const txnDepthMax = 129

// Limits are a server's configured request limits. They are checked before a command is proposed, and never when it is
// applied: members may be configured differently, and must not diverge.
type Limits struct {
	// TxnOpsMax bounds the compares of a Txn, and the operations of each branch. A nested Txn gets the remainder of its
	// parent's limit. The default is 128, as in etcd.
	TxnOpsMax int
}

// Check validates the command without reading the store. It returns the same error as etcd, or nil.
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
	case c.NewHistory != nil:
		return c.NewHistory.Check()
	}
	return nil
}

// checkKind checks that exactly one field is set.
func (c *Command) checkKind() error {
	return exactlyOne(c.Put != nil, c.DeleteRange != nil, c.Txn != nil, c.Compact != nil, c.Publish != nil,
		c.PeerURLs != nil, c.Forget != nil, c.LeaseGrant != nil, c.LeaseRevoke != nil, c.KeepLeases != nil,
		c.Alarm != nil, c.Auth != nil, c.NewHistory != nil)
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

// Check validates the request without reading the store. It returns the same error as etcd, or nil.
func (r *RangeRequest) Check() error {
	if len(r.Key) == 0 {
		return ErrEmptyKey
	}
	if r.SortOrder < SortNone || r.SortOrder > SortDescend || r.SortTarget < SortByKey || r.SortTarget > SortByValue {
		return ErrInvalidSortOption
	}
	return nil
}

// Check validates the request without reading the store. It returns the same error as etcd, or nil.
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

// Check validates the request without reading the store. It returns the same error as etcd, or nil.
func (r *DeleteRangeRequest) Check() error {
	if len(r.Key) == 0 {
		return ErrEmptyKey
	}
	return nil
}

// Check validates the request without reading the store. It returns the same error as etcd, or nil.
func (r *TxnRequest) Check(limits Limits) error {
	opsMax := limits.TxnOpsMax
	if opsMax == 0 {
		opsMax = 128
	}
	//mutant:later kv-duplicates-checked-before-the-limits
	if err := r.check(opsMax, txnDepthMax); err != nil {
		return err
	}
	// The limits are checked first, because they bound the cost of the search for duplicates.
	for _, branch := range [][]Op{r.Success, r.Failure} {
		if !mayConflict(branch) {
			continue // the common case; building the sets would dominate the cost of Check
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

// Check validates the request without reading the store. It returns the same error as etcd, or nil.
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

// Check returns ErrInvalidAlarm if the alarm type is unknown.
func (r *AlarmRequest) Check() error {
	if r.Type != AlarmNoSpace && r.Type != AlarmCorrupt {
		return ErrInvalidAlarm
	}
	return nil
}

// ReadOnly reports whether neither branch of the transaction writes. As in etcd, a transaction with a nested
// transaction does not count as read-only.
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

// intervals is a set of keys, stored as intervals [start, end) that do not touch each other.
type intervals struct {
	ends btree.Map[string, string] // maps each interval's start to its end
}

// add adds the range of a delete, interpreted as in etcd's check for duplicates.
func (s *intervals) add(key, rangeEnd []byte) {
	start, end := string(key), string(rangeEnd)
	if end == "" {
		end = start + "\x00"
	}
	if start < end {
		s.addInterval(start, end)
	}
}

func (s *intervals) addInterval(start, end string) {
	// Merge the intervals that overlap or touch this one: at most one that starts before it, and all that start
	// inside it.
	var merged []string
	s.ends.Descend(start, func(b, e string) bool {
		if e >= start {
			merged = append(merged, b)
			start, end = b, max(e, end)
		}
		return false
	})
	s.ends.Ascend(start, func(b, e string) bool {
		if b > end {
			return false
		}
		merged = append(merged, b)
		end = max(e, end)
		return true
	})
	for _, b := range merged {
		s.ends.Delete(b)
	}
	s.ends.Set(start, end)
}

func (s *intervals) addAll(other *intervals) {
	other.ends.Scan(func(start, end string) bool {
		s.addInterval(start, end)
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
