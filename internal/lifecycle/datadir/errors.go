package datadir

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/raft"
)

// Package host exports these errors.
var (
	ErrFailed      = errors.New("balsa: stopped after a failure")
	ErrCorrupt     = condition.Sentinel(condition.Corrupt, "balsa: corrupt data directory")
	ErrFenced      = condition.Sentinel(condition.Fenced, "balsa: this member is fenced")
	ErrDataDirLost = condition.Sentinel(condition.Lost,
		"balsa: this member's data directory is empty, and the cluster knows it with another one")
	ErrDuplicateBootstrap = condition.Sentinel(condition.BootstrappedTwice, "balsa: the cluster was bootstrapped twice")
	ErrDiverged           = condition.Sentinel(condition.Diverged,
		"balsa: this member's state has diverged from the majority")
	ErrLostWrite = condition.Sentinel(condition.LostWrite, "balsa: the cluster has lost committed writes")
)

// Condition returns what keeps the member from starting, or nil. For a host, Forked and Diverged concern some groups.
func (s State) Condition() error {
	switch s.Kind {
	case Forked:
		return s.LostWrites[0].Err(s.Dir)
	case Discarding:
		return condition.New(condition.HalfReplaced, fmt.Errorf("balsa: the replacement of %s was interrupted", s.Dir),
			remedy.Do(remedy.EnableAutoReplace, "Call balsa.Replace, or set Config.AutoReplace"), ErrDataDirLost)
	case Recovering:
		return s.interruptedRecovery()
	case Canceled:
		return s.canceledRecovery()
	case RollingBack:
		return invalid(`the rollback of %s to etcd was interrupted: run "balsa migrate rollback" again`, s.Dir)
	case Restoring, Restored:
		abandon := remedy.Args{Dir: s.Dir, File: Restore.Work}.Do(remedy.AbandonRestore,
			"delete %s/{file} to start without that data", s.Dir)
		return invalid("a restore into %s was interrupted: run it again, which for an automatic one is a start with "+
			"--backup-auto-restore, or %w", s.Dir, abandon.Err())
	case Etcd:
		return invalid(`%s has etcd's data, which only "balsa server" and package embed convert: start one of them `+
			"on it, or use another data directory", s.Dir)
	case Moving, Swapped:
		return invalid(`the files in %s have to be rearranged around member/, which only "balsa server" and package `+
			"embed do: start one of them on it", s.Dir)
	case Unidentified:
		if errors.Is(s.Err, ErrCorrupt) {
			return condition.New(condition.Unusable, s.Err, nil, ErrDataDirLost)
		}
		return PromisesLost(fmt.Errorf("%s has a WAL or snapshots, but no identity file", s.Dir))
	case ForeignStore:
		return Mismatch(fmt.Errorf("balsa: %s/%s is the store of another data directory, that of member %x of "+
			"cluster %x", s.Dir, StoreDir, uint64(s.StoreOwner.Member), s.StoreOwner.ClusterID))
	case Fenced:
		return FencedError(s.Dir, s.ClusterID, s.Successor)
	case BootstrappedTwice:
		return BootstrappedTwiceError(s.Dir, s.Witness)
	case Reverted, Superseded:
		return s.Reverts[0].Err(s.Dir, s.Member)
	case Diverged:
		return s.Divergences[0].Err(s.Dir)
	case Unreadable, Unusable, ForeignFiles, Mixed, StrayEtcd:
		return s.Err
	}
	return nil
}

// StartError is Condition. If a failure has stopped the member permanently, it wraps ErrFailed, as that failure did.
func (s State) StartError() error {
	switch s.Kind {
	case Forked, Diverged, Reverted, Superseded, BootstrappedTwice:
		return MarkFailed(s.Condition())
	}
	return s.Condition()
}

// MarkFailed returns an error with the text of err that also wraps ErrFailed.
func MarkFailed(err error) error { return failedError{err} }

type failedError struct{ error }

func (e failedError) Unwrap() []error { return []error{e.error, ErrFailed} }

func invalid(format string, args ...any) error {
	return condition.New(condition.Invalid, errorf(format, args...), nil)
}

func replaceOrRestore() remedy.Remedy {
	return remedy.Join(
		remedy.Do(remedy.ReplaceMember, "If the other members have a quorum, replace this member, "),
		remedy.Do(remedy.RestoreBackup, "and otherwise restore a backup"))
}

// Corrupt returns an error with the text of err that also wraps ErrCorrupt.
func Corrupt(err error) error { return corruptError{err} }

type corruptError struct{ error }

func (e corruptError) Unwrap() []error { return []error{e.error, ErrCorrupt} }

// AdviseOnCorrupt adds a remedy to an error about a corrupt file.
func AdviseOnCorrupt(err error) error {
	return condition.New(condition.Corrupt, err, replaceOrRestore(), ErrCorrupt)
}

// PromisesLost returns the error for a member that has lost its term and vote, which is equivalent to a lost disk.
func PromisesLost(cause error) error {
	cause = errorf("%w: %w; this member cannot tell what it has promised, and must not vote", ErrCorrupt, cause)
	return condition.New(condition.Unusable, cause, replaceOrRestore(), ErrDataDirLost)
}

// Mismatch is the error for a state machine and a log that do not belong together.
func Mismatch(cause error) error {
	return condition.New(condition.Unusable, cause, remedy.Join(
		remedy.Do(remedy.PutBackDirectory,
			"Put back the state that belongs to this data directory, or delete the state, "),
		remedy.Do(remedy.ReplaceMember, "or replace this member")), ErrCorrupt, ErrDataDirLost)
}

// FencedError returns the error for a member whose cluster was replaced by successor.
func FencedError(dir string, cluster, successor uint64) error {
	return condition.New(condition.Fenced,
		errorf(`%w: "balsa recover apply" has replaced its cluster, %x, with cluster %x`, ErrFenced, cluster,
			successor),
		remedy.Join(
			remedy.Do(remedy.CompleteRecovery, "If that command was interrupted on this host, run it again. "),
			remedy.Do(remedy.Rejoin, "Otherwise move %s aside, because it may have writes that the new cluster "+
				"lacks, and join the new cluster with an empty directory (Config.Join)", dir)))
}

// BootstrappedTwiceError returns the error for a member that was contacted by witness, a member from an earlier
// bootstrap of its cluster.
func BootstrappedTwiceError(dir string, witness raft.NodeID) error {
	return condition.New(condition.BootstrappedTwice, errorf("%w: this server bootstrapped a second cluster in the "+
		"empty directory %s, but member %x has the original one: keep that member's data. The writes that were "+
		"acknowledged here are not in the original cluster", ErrDuplicateBootstrap, dir, uint64(witness)),
		remedy.Join(
			remedy.Do(remedy.EmptyDirectory, "Move this directory aside. "),
			remedy.Do(remedy.ReplaceMember, "Then replace this member, and let it join with an empty directory. "),
			remedy.Do(remedy.PlanRecovery,
				`If the original cluster has lost its quorum, run "{command}" on its survivors first`)))
}

// Err describes the revert.
func (r Revert) Err(dir string, member raft.NodeID) error {
	kind, cause := condition.Reverted, fmt.Errorf("the data directory %s went back in time: it lacks WAL batch %d, "+
		"which this member reported to member %x as durable. It was reverted to a VM snapshot, a volume snapshot or a "+
		"copy, or its disk has lost synced writes. This member may have forgotten votes and acknowledged writes",
		dir, r.Position, uint64(r.Peer))
	if r.Position == 0 {
		kind, cause = condition.Superseded, fmt.Errorf("the data directory %s is superseded: member %x lists another "+
			"one, or another peer key, for this member. It was replaced while this volume was not mounted or this "+
			"server was down, it was restored after the others had started, or it has lost its key",
			dir, uint64(r.Peer))
	}
	return condition.New(kind, cause, remedy.Join(
		remedy.Do(remedy.PutBackDirectory, "Put the current directory back "),
		remedy.Do(remedy.ReplaceMember,
			"or, unless the member is running elsewhere, move this one aside and replace member %x. ", uint64(member)),
		remedy.Do(remedy.PlanRecovery,
			"If the other members have no quorum, keep all directories and recover from quorum loss")), ErrDataDirLost)
}

// Err describes the lost write.
func (l LostWrite) Err(dir string) error {
	violation := &raft.SafetyError{Property: "Leader Completeness", Detail: fmt.Sprintf(
		"member %x leads group %d without some of the committed entries up to %d",
		uint64(l.Leader), PublicID(l.Group), l.Committed)}
	return condition.New(condition.LostWrite,
		errorf("%w, probably because another member's disk was reverted (%w)", ErrLostWrite, violation),
		remedy.Join(
			remedy.Do(remedy.KeepDirectory, "Keep the data directory %s, and do not replace this member: it may have "+
				"the only copy of these writes. ", dir),
			remedy.Do(remedy.CompareHistories, `Compare the members' histories with "{command}", `),
			remedy.Do(remedy.Salvage, "or export this one with LoadDataDir")))
}

// Err describes the divergence.
func (d Divergence) Err(dir string) error {
	return condition.New(condition.Diverged,
		errorf("%w, at %s of group %d", ErrDiverged, d.Entries(), PublicID(d.Group)),
		remedy.Join(
			remedy.Do(remedy.KeepDirectory, "Keep the data directory %s as evidence, ", dir),
			remedy.Do(remedy.ReplaceMember, "and replace the member")))
}

// Entries names the entries in which the state has diverged.
func (d Divergence) Entries() string {
	if d.After+1 == d.Last {
		return fmt.Sprintf("entry %d", d.Last)
	}
	return fmt.Sprintf("entries %d to %d", d.After+1, d.Last)
}

// PublicID returns the part of a group's ID that the application chose.
func PublicID(id raft.GroupID) uint64 { return uint64(id) & (1<<48 - 1) }

// errorf replaces fmt.Errorf wherever an argument is an error, whose prefix would otherwise repeat.
func errorf(format string, args ...any) error { return errprefix.Errorf(format, args...) }
