package datadir

import (
	"bytes"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Facts is the extensible record of a member directory. To store a new fact, add a field, and not a file.
//
//   - The record belongs to one identity. A replacement, a restore and a forced new cluster each void it, also if they
//     are made by a release that does not know the file, and leaves it in place.
//   - The zero value of a field means "not known", and must be safe: a directory of an earlier release has only those.
//   - A release drops the fields that it does not know when it writes the record, because it cannot keep them true.
//   - It has no secrets, and nothing that changes often: each change rewrites two files.
//
// A field has a JSON name, which is permanent, and the option omitzero.
type Facts struct {
	// Youth is zero unless this directory has recently bootstrapped a server's cluster.
	Youth Youth `json:"youth,omitzero"`
	// HasUnverifiedWitness means that a server without a known peer key has stopped this member as a duplicate
	// bootstrap. The member must not join that server's cluster by itself.
	HasUnverifiedWitness bool `json:"unverifiedWitness,omitzero"`
	// Yielded is set once the member has stopped for another cluster in its member list, until that list changes.
	Yielded Yielded `json:"yielded,omitzero"`

	// ThisStart is void once the next start has written its epoch, whatever its release. Until then, a starting process
	// reads that of its predecessor here.
	ThisStart StartFacts `json:"start,omitzero"`

	// BackedUp has, for each group, a hash of the location of an archive that has had a backup of it. The group is
	// zero, except in a host.
	BackedUp map[raft.GroupID]uint64 `json:"backedUp,omitzero"`
	// LostWrites is kept until the cluster has started a new history, or has found that it needs none.
	LostWrites LossFacts `json:"lostWrites,omitzero"`
	// Restore is the origin of a restored cluster that was forced into this one before it had a backup.
	Restore Origin `json:"restore,omitzero"`
	// MemoryLimits are zero unless another server of the cluster may still run 0.8 with the memory store.
	MemoryLimits MemoryLimits `json:"memoryLimits,omitzero"`
}

// MemoryLimits are the smallest among the servers that have the memory store. Zero means no limit.
type MemoryLimits struct {
	QuotaBytes  int64 `json:"quota,omitzero"`
	MemoryBytes int64 `json:"memory,omitzero"`
}

// LossFacts are a server's evidence that its cluster may have lost writes.
type LossFacts struct {
	// WasReverted means that the member has resumed with a reverted directory.
	WasReverted bool `json:"wasReverted,omitzero"`
	// DueIn is the term in which a member has found that a new history is due.
	DueIn uint64 `json:"dueIn,omitzero"`
}

// Youth is the time in which a cluster yields to an earlier one that it cannot verify.
type Youth struct {
	Left time.Duration `json:"left,omitzero"` // of running time
	// HeedsOtherClusters means that the earlier cluster may have another ID, as after a restore.
	HeedsOtherClusters bool `json:"heedsOtherClusters,omitzero"`
}

// Yielded names the cluster for which a member has stopped. Without it, a service manager would restart the member
// until that cluster restarts too, and clients would then see the other data.
type Yielded struct {
	List    uint64 `json:"list,omitzero"` // a hash of the addresses in the member list
	Cluster uint64 `json:"cluster,omitzero"`
	Address string `json:"address,omitzero"`
}

// StartFacts hold only until the member starts again.
type StartFacts struct {
	// RandomSessionIDs means that all members support random session IDs. A rollback must void that: at the next
	// upgrade, the other members are old again.
	RandomSessionIDs bool `json:"randomSessionIDs,omitzero"`
}

// factsFile has a storedFacts as JSON. Its copy is beside it, because 0.8.0 would take a new name in MirrorDir for an
// operator's file: it would warn of it, and leave that directory behind when it moves the member.
var factsFile = File{
	Name: factsName, Noun: "a facts", Magic: "BALSAFA1", BodyBytes: factsBytesMax, Varies: true, copySuffix: copySuffix,
}

// factsBytesMax bounds the encoded Facts. UpdateFacts fails for more, and changes nothing.
const factsBytesMax = 16 << 20

type storedFacts struct {
	Owner factsOwner `json:"owner"`
	Epoch uint64     `json:"epoch"`
	Facts Facts      `json:"facts"`
}

// factsOwner has the count of previous cluster IDs, because a restore may keep the cluster ID.
type factsOwner struct {
	Cluster     uint64 `json:"cluster"`
	Incarnation uint64 `json:"incarnation"`
	Previous    int    `json:"previous"`
}

func factsOwnerOf(m Manifest) factsOwner {
	return factsOwner{m.ClusterID, m.Incarnation, len(m.PreviousIDs)}
}

// ReadFacts returns the facts of the member in dir. They are zero if it has recorded none, or dir has no member. The
// error wraps ErrCorrupt if the file and its copy are both corrupt.
func ReadFacts(fsys vfs.FS, dir string) (Facts, error) {
	m, err := ReadManifest(fsys, dir)
	if err != nil {
		return Facts{}, ioError(err)
	}
	stored, err := readFacts(fsys, dir, factsOwnerOf(m))
	return stored.Facts, err
}

// readFacts returns the record as it counts for an owner in the directory's current epoch.
func readFacts(fsys vfs.FS, dir string, owner factsOwner) (storedFacts, error) {
	epoch, err := readEpoch(fsys, dir)
	if err != nil {
		return storedFacts{}, err
	}
	current := storedFacts{Owner: owner, Epoch: epoch}
	body, err := factsFile.Read(fsys, dir)
	if err != nil {
		return current, ioError(err)
	}
	var stored storedFacts
	if err := json.Unmarshal(body, &stored); err != nil {
		return current, factsFile.WrapError(dir, errorf("%v, %w", err, errFormat))
	}
	//mutant:true facts-outlive-their-owner
	if stored.Owner == owner {
		current.Facts = stored.Facts
	}
	//mutant:false facts-of-a-start-outlive-it
	if stored.Epoch != epoch {
		current.Facts.ThisStart = StartFacts{}
	}
	return current, nil
}

// UpdateFacts durably changes the facts of the member in dir, which must have an identity. The caller's process holds
// the directory's lock. Concurrent calls take turns, so change must not block.
//
// If change changes nothing, it only repairs the file from its copy, or the copy from the file. If both are corrupt it
// fails as ReadFacts does, because an overwrite would hide the loss.
func UpdateFacts(fsys vfs.FS, dir string, change func(*Facts)) error {
	m, err := ReadManifest(fsys, dir)
	if err != nil {
		return err
	}
	owner := factsOwnerOf(m)
	defer lockFacts(owner)()
	stored, err := readFacts(fsys, dir, owner)
	if err != nil {
		return err
	}
	before, errBefore := json.Marshal(stored)
	change(&stored.Facts)
	after, errAfter := json.Marshal(stored)
	switch err := errors.Join(errBefore, errAfter); {
	case err != nil:
		return factsFile.WrapError(dir, err)
	case len(after) > factsBytesMax:
		return factsFile.WrapError(dir, errorf("%d bytes exceed the limit of %d", len(after), factsBytesMax))
	case bytes.Equal(before, after):
		return factsFile.Heal(fsys, dir, func(error) {})
	}
	return factsFile.Write(fsys, dir, after)
}

// factsLocks has a lock for each record that is being updated. With a single one, a disk that hangs would block the
// other members in the process. A path is no key, because each member may have its own vfs.FS.
var factsLocks = struct {
	sync.Mutex
	of map[factsOwner]*factsLock
}{of: map[factsOwner]*factsLock{}}

type factsLock struct {
	sync.Mutex
	users int // guarded by factsLocks
}

func lockFacts(owner factsOwner) (unlock func()) {
	factsLocks.Lock()
	lock := factsLocks.of[owner]
	if lock == nil {
		lock = new(factsLock)
		factsLocks.of[owner] = lock
	}
	lock.users++
	factsLocks.Unlock()
	lock.Lock()
	return func() {
		lock.Unlock()
		factsLocks.Lock()
		defer factsLocks.Unlock()
		if lock.users--; lock.users == 0 {
			delete(factsLocks.of, owner)
		}
	}
}
