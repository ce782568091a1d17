package disk

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// If the stores of all members are corrupt, no member can send a snapshot. But a version is immutable, and the same on
// all members. So a member copies its corrupt store, at the same applied index, and asks its peers for what it cannot
// read:
//
//   - A value, from any store that has that version.
//   - The list of versions in a range, only from a store that has all of this member's revisions. The peers of the
//     member that is furthest behind do, unless they have compacted since. One rebuilt member suffices: the others then
//     get its snapshot.
//
// Events, counts and the lease index are derived from the versions. The state and the notes must be readable.

// rebuildSource calls ReadCorrupt of a member.
type rebuildSource = func(request []byte) (response []byte, err error)

// Rebuild replaces the corrupt store, for which s is the placeholder, with an intact copy. The caller then reopens the
// disk. After an error, the corrupt store is unchanged.
func (s *store) Rebuild(ctx context.Context, peers []rebuildSource) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.release()
	var last kv.DiskBatch
	err := s.dataDir.readCorrupt(func(c *corruptStore) error {
		if last.State = c.s.state; c.stateErr != nil || last.State.Index == 0 {
			return cmp.Or(c.stateErr, errors.New("the corrupt store is empty"))
		}
		return cmp.Or(s.CheckSpace(c.bytes), c.s.Notes(func(name string, value []byte) error {
			last.Notes = append(last.Notes, kv.DiskNote{Name: name, Value: bytes.Clone(value)})
			return nil
		}))
	})
	if err != nil {
		return err
	}
	next, err := s.Successor()
	if err != nil {
		return err
	}
	r := rebuilder{sources: append([]rebuildSource{s.ReadCorrupt}, peers...), to: next.(*store), state: last.State}
	for done := false; !done && err == nil; {
		if err = cmp.Or(ctx.Err(), s.stopped()); err == nil {
			done, err = r.copyPage()
		}
	}
	if err == nil {
		err = r.finish(&last)
	}
	return errors.Join(err, next.Close())
}

// rebuilder copies versions into an empty store, a page at a time, sorted by key and then oldest first. For each page
// it gets the list of versions from one source, and then each value from any.
//
// For example, this member cannot read the value of b, nor the table block with the keys after c. It lists a to c
// itself, and gets b's value from a peer. Its own next page fails, so a peer lists that.
//
// The invariant is that the copy has every version up to latest that a read between state.Compacted and state.Current
// sees: a source ends a page at corruption, and never skips a version. The copy is a successor, so it disappears unless
// finish finds as many keys in it as the state records.
type rebuilder struct {
	sources     []rebuildSource // the own corrupt store comes first
	to          *store
	state       kv.DiskState  // of the own corrupt store
	latest      kv.DiskChange // the last version that was copied
	keys, bytes int64         // DiskState.Keys and DiskState.Bytes of the copy so far
}

func (r *rebuilder) copyPage() (done bool, err error) {
	page, done, err := r.listPage()
	if err == nil {
		err = r.fetchValues(page)
	}
	if err != nil {
		return false, err
	}
	for i := range page {
		c, before := &page[i], &r.latest
		if cmp.Or(cmp.Compare(c.Key, before.Key), cmp.Compare(c.Now.ModRevision, before.Now.ModRevision),
			cmp.Compare(c.Now.Sub, before.Now.Sub)) <= 0 || c.Now.ModRevision > r.state.Current {
			return false, errMessage
		}
		if c.Key == before.Key {
			c.Before = before.Now
		}
		r.keys += min(c.Now.Version.Version, 1) - min(c.Before.Version.Version, 1)
		r.bytes += c.Now.Bytes(len(c.Key))
		r.latest = *c
		r.latest.Now.Value = nil
	}
	return done, r.to.Commit(&kv.DiskBatch{Changes: page})
}

// listPage returns the next versions, from the first source that can read any.
func (r *rebuilder) listPage() (page []kv.DiskChange, done bool, err error) {
	request := binary.BigEndian.AppendUint64([]byte{requestVersions}, uint64(r.state.Compacted))
	request = binary.BigEndian.AppendUint64(request, uint64(r.state.Current))
	request = append(position{r.latest.Now.ModRevision, r.latest.Now.Sub + 1}.append(request), r.latest.Key...)
	var causes []string
	for _, source := range r.sources {
		b, err := call(source, request)
		if err == nil {
			page, err = parseListed(b[1:])
		}
		if err == nil && (b[0] == 1 || len(page) > 0) {
			return page, b[0] == 1, nil
		}
		causes = append(causes, firstLine{cmp.Or(err, errMessage)}.Error())
	}
	return nil, false, fmt.Errorf("no member can read the keys after %.100q: %q", r.latest.Key, causes)
}

// fetchValues asks each source in turn for the values that are still missing.
func (r *rebuilder) fetchValues(page []kv.DiskChange) error {
	missing := make([]*kv.DiskChange, len(page))
	for i := range page {
		missing[i] = &page[i]
	}
	for i := 0; ; i++ {
		missing = slices.DeleteFunc(missing, func(c *kv.DiskChange) bool { return len(c.Now.Value) == c.Now.Length })
		switch {
		case len(missing) == 0:
			return nil
		case i == len(r.sources):
			return fmt.Errorf("no member can read the value of %.100q at revision %d", missing[0].Key,
				missing[0].Now.ModRevision)
		}
		request := []byte{requestValues}
		for _, c := range missing {
			request = appendListed(request, c)
		}
		if b, err := call(r.sources[i], request); err == nil && !parseValues(b, missing) {
			return errMessage
		}
	}
}

// parseValues fills in the versions' values from a response, and reports whether the response is valid.
func parseValues(b []byte, versions []*kv.DiskChange) bool {
	for _, c := range versions {
		if len(b) == 0 || b[0] > 1 || int(b[0])*c.Now.Length >= len(b) {
			return false
		}
		end := 1 + int(b[0])*c.Now.Length
		c.Now.Value, b = b[1:end], b[end:]
	}
	return len(b) == 0
}

func call(source rebuildSource, request []byte) ([]byte, error) {
	b, err := source(seal(request))
	if err != nil {
		return nil, err
	}
	return unseal(b)
}

// finish writes the state and the notes, and makes the copy the store in use.
func (r *rebuilder) finish(last *kv.DiskBatch) error {
	if r.keys != last.State.Keys {
		return fmt.Errorf("the copy has %d keys instead of %d", r.keys, last.State.Keys)
	}
	last.State.Bytes = r.bytes
	if err := cmp.Or(r.to.Commit(last), r.to.Sync()); err != nil {
		return err
	}
	return r.to.makeCurrent(true)
}
