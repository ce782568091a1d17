package host

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/raft"
)

// A Durable state machine does not apply entries again after a restart, so the replay rebuilds the session table
// without the responses since the newest snapshot. They are recovered from, in this order:
//
//  1. the table that the last clean stop has saved;
//  2. the state machine, if it has a ResultStore;
//  3. the other members: see applier_lookup.go.
//
// No decision of the table depends on a response. So a source that is missing, old or corrupt can cost a response, but
// cannot make a command take effect twice.

// resultRecovery is the applier's state for that recovery.
type resultRecovery struct {
	isDue     bool // the table may have lost responses that the first two sources have
	isUnsaved bool // the table has gained responses since the start

	backlog []session.Key          // lost responses that no lookup has been started for
	lookups map[raft.Index]*lookup // by session.Key.Index
	unsent  []*lookup              // started while Group.mu was held
}

// recoverResults recovers lost responses from the local sources, once the table has processed the entries up to i and
// has caught up with the state machine.
func (g *applierGroup) recoverResults(i raft.Index) error {
	r := &g.results
	if !r.isDue || i < g.resumeIndex || g.features.Durable == nil {
		return nil
	}
	if len(g.sessions.Lost()) > 0 {
		if err := g.readSavedResults(); err != nil {
			return err
		}
		if err := g.loadStoredResults(); err != nil {
			return err
		}
	}
	r.isDue, r.backlog = false, g.sessions.Lost()
	g.publishLookups()
	return nil
}

// loadStoredResults recovers lost responses from a ResultStore.
func (g *applierGroup) loadStoredResults() error {
	store := g.features.Results
	if store == nil {
		return nil
	}
	for _, key := range g.sessions.Lost() {
		if err := g.interrupted(); err != nil {
			return err
		}
		found, err := loadResult(store, key.Index)
		if err != nil {
			return errorf("LoadResult(%d): %w", key.Index, err)
		}
		g.sessions.Recover(key, found)
	}
	return nil
}

// loadResult returns the response that a store has for entry i, or nil.
func loadResult(store ResultStore, i raft.Index) (*session.Response, error) {
	record, err := store.LoadResult(i)
	if err != nil || len(record) == 0 {
		return nil, err
	}
	found, err := session.DecodeRecord(bytes.Clone(record))
	if err == nil && found.Index() != i {
		err = fmt.Errorf("it has returned the record of entry %d", found.Index())
	}
	if err != nil {
		return nil, errorf("%w; store each record unchanged, under the index of its entry", err)
	}
	return found, nil
}

// deleteStoredResults has a ResultStore delete the results that the newest snapshot has. It is called before the next
// snapshot is taken, because that one may never become durable.
func (g *applierGroup) deleteStoredResults() {
	store := g.features.Results
	if store == nil {
		return
	}
	newest, _ := g.host.snapshots.End(g.id)
	if newest == 0 {
		return
	}
	//mutant:replace newest g.processed results-deleted-before-their-snapshot
	if err := store.DeleteResults(newest); err != nil {
		g.host.logger.Warn("failed to delete the state machine's stored results; will retry at the next snapshot",
			"group", uint64(g.id), "error", err)
	}
}

func (h *Host) resultsDir() string { return fspath.Join(h.config.Dir, datadir.ResultsDir) }

// saveResults writes the session table to the group's file, whose body is
//
//	incarnation u64 | the table, as in a snapshot
//
// The file stays until the next clean stop replaces it, so that its results also survive the crashes in between.
func (g *applierGroup) saveResults() error {
	h := g.host
	if g.features.Durable == nil || !g.results.isUnsaved {
		return nil
	}
	if h.Err() != nil || h.stopIfDirLost() {
		return h.Err()
	}
	//mutant:skip unapplied-command-saved-without-a-result
	g.sessions.LoseUnset(g.processed)
	body := binary.LittleEndian.AppendUint64(nil, h.Identity().Incarnation)
	body = append(body, g.sessions.Pin().Encode()...)
	if err := h.config.FS.MkdirAll(h.resultsDir()); err != nil {
		return err
	}
	err := datadir.ResultsFile(g.id).Write(h.config.FS, h.resultsDir(), body)
	g.results.isUnsaved = err != nil
	return err
}

// readSavedResults recovers lost responses from the group's file.
func (g *applierGroup) readSavedResults() error {
	h, file := g.host, datadir.ResultsFile(g.id)
	body, err := file.Read(h.config.FS, h.resultsDir())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil && !errors.Is(err, ErrCorrupt):
		return errorf("%w; if the error persists, delete the file, and the other members supply its results", err)
	}
	saved, ok := decodeSavedResults(body, h.Identity().Incarnation)
	if !ok {
		h.logger.Warn("ignored saved session results that are corrupt, or from another data directory",
			"file", fspath.Join(h.resultsDir(), file.Name))
		return nil
	}
	g.sessions.RecoverFrom(&saved)
	return nil
}

func decodeSavedResults(body []byte, incarnation uint64) (t session.Table, ok bool) {
	// Another cluster may have had the same session, serial and index, with another result.
	table, isOwn := bytes.CutPrefix(body, binary.LittleEndian.AppendUint64(nil, incarnation))
	if !isOwn {
		return t, false
	}
	payload, err := session.Read(bytes.NewReader(table))
	if err == nil {
		t, err = session.Decode(payload)
	}
	return t, err == nil
}

// removeSavedResults deletes the file of a group that was removed. It only frees space, so a failure is not fatal.
func (h *Host) removeSavedResults(id raft.GroupID) {
	name := datadir.ResultsFile(id).Name
	names, err := datadir.List(h.config.FS, h.resultsDir())
	if slices.Contains(names, name) {
		err = h.config.FS.Remove(fspath.Join(h.resultsDir(), name))
	}
	if err != nil {
		h.logger.Warn("failed to delete the session results of a removed group", "group", uint64(id), "error", err)
	}
}
