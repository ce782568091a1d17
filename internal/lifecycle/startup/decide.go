package startup

import (
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/rtt"
)

// Settings are the flags that affect a start. Force and AutoRestore are false once their action is done.
type Settings struct {
	Mode                            Mode
	Force, AutoRestore, AutoReplace bool
	// WasMember means that this process has run the member, or has learned that its cluster exists.
	WasMember bool
	// ManyGroups is for balsa.OpenHost, where a lost write or a divergence stops only its own group.
	ManyGroups bool
	// HasPlaceholder means that the directory has a placeholder for etcd's db, and so has had a member.
	HasPlaceholder bool
	// Replica means that the server joins without a vote.
	Replica bool
	// UnsafeBootstrap overrides the response Unconfirmed, and no other.
	UnsafeBootstrap bool
	// RTT extends each Decision.Limit.
	RTT rtt.Estimate
}

// RejoinsIfFenced reports whether a fenced server joins the new cluster by itself. Only a replica does: the voters of a
// lost site would make the quorum depend on that site again.
func (s Settings) RejoinsIfFenced() bool { return s.Mode == ModeJoin && s.Replica && s.AutoReplace }

// Mode says how a server without data gets a cluster.
type Mode string

// The modes, by their flags.
const (
	ModeNew      Mode = "new"      // --initial-cluster
	ModeExisting Mode = "existing" // --initial-cluster-state existing
	ModeJoin     Mode = "join"     // --join
)

// Peers is what the other members report about this server. If they disagree, the newest configuration wins.
type Peers string

// The responses.
const (
	Unasked      Peers = ""
	None         Peers = "none"          // no other member is known, and none has dialed
	Silent       Peers = "silent"        // none responds
	NoQuorum     Peers = "no quorum"     // they cannot serve a request now
	Expected     Peers = "expected"      // they list this member, without a data directory
	Known        Peers = "known"         // they list this member, with a data directory
	Unlisted     Peers = "unlisted"      // they do not list it, or list another member at its URL
	OtherCluster Peers = "other cluster" // their cluster is not that of the directory or of the settings
	Stranded     Peers = "stranded"      // they lack a quorum or are starting, and this reverted directory may resume
	Forked       Peers = "forked"        // they have a leader, and lack entries that this directory has committed
	Namesake     Peers = "namesake"      // they list a member with this name at another URL, and it is down
	Successor    Peers = "successor"     // their cluster was recovered from the directory's
	Unconfirmed  Peers = "unconfirmed"   // an initial member or the archive may have data: see Evidence
)

// Action is the next step of a start.
type Action string

// The actions.
const (
	Ask       Action = "ask"       // query the peers, and decide again
	Wait      Action = "wait"      // wait a moment, and start over
	Migrate   Action = "migrate"   // convert etcd's files
	Move      Action = "move"      // move files into member/, or out of its way
	Force     Action = "force"     // force a new cluster
	Restore   Action = "restore"   // restore the backup archive, unless a peer has data
	Add       Action = "add"       // add this server to the cluster, and decide again
	Replace   Action = "replace"   // replace the directory, once a quorum has committed that, and join
	Fence     Action = "fence"     // fence the directory
	SetAside  Action = "set aside" // move the files of another cluster to a subdirectory
	Bootstrap Action = "bootstrap" // bootstrap a new cluster
	Join      Action = "join"      // join the cluster, as the member that it lists
	Run       Action = "run"       // run the directory's member, which repairs corrupt files
	Resume    Action = "resume"    // lift the mark of a reverted directory, and run its member
	Exit      Action = "exit"
)

// Decision is the result of Decide.
type Decision struct {
	Action    Action
	Condition condition.Kind // with Exit and Wait
	Limit     time.Duration  // the time after which a Wait becomes an Exit; zero: no limit
}

const (
	// joinLimit allows for other servers that are joining, and for an election.
	joinLimit = 30 * time.Second
	// addedLimit is for a member that was added a moment ago, which not all peers know yet.
	addedLimit = 3 * time.Second
	// dialLimit is for a peer to dial, which each does about once per second.
	dialLimit = 5 * time.Second
	// originalLimit is for a member of the original cluster to dial, and for an election there.
	originalLimit = 10 * time.Second
)

// blocked has the states that only an operator can resolve, whatever the settings, with their conditions.
var blocked = map[datadir.Kind]condition.Kind{
	datadir.Unreadable: "", datadir.Mixed: condition.Invalid, datadir.StrayEtcd: condition.Invalid,
	datadir.RollingBack: condition.Invalid, datadir.Recovering: condition.RecoveryInterrupted,
	datadir.Canceled: condition.RecoveryCanceled,
}

// stops has the other states in which no member may run, with their conditions. A setting may offer a way out.
var stops = map[datadir.Kind]condition.Kind{
	datadir.Restoring: condition.Invalid, datadir.Forked: condition.LostWrite, datadir.Diverged: condition.Diverged,
	datadir.Fenced: condition.Fenced, datadir.BootstrappedTwice: condition.BootstrappedTwice,
	datadir.ForeignFiles: condition.ForeignFiles,
	// The conditions of these are Replaceable.
	datadir.Reverted: condition.Reverted, datadir.Superseded: condition.Superseded,
	datadir.Discarding: condition.HalfReplaced, datadir.Unidentified: condition.Unusable,
	datadir.ForeignStore: condition.Unusable, datadir.Unusable: condition.Unusable,
}

// Decide returns the next step for a data directory. It does no I/O.
func Decide(dir datadir.Kind, s Settings, peers Peers) Decision {
	if kind, isBlocked := blocked[dir]; isBlocked {
		return exit(kind)
	}
	stop, isStopped := stops[dir]
	// A reverted directory may be a copy beside its original, or one of a set of volume snapshots.
	hasWayOut := dir == datadir.Reverted || dir == datadir.Fenced && s.RejoinsIfFenced() ||
		s.AutoReplace && (dir == datadir.BootstrappedTwice || stop.Replaceable())

	// These need no peer.
	switch {
	case dir == datadir.Etcd:
		return Decision{Action: Migrate}
	case dir == datadir.Moving, dir == datadir.Swapped, dir == datadir.Restored:
		return Decision{Action: Move}
	case s.Force && dir != datadir.Pending:
		return Decision{Action: Force}
	case s.AutoRestore && (dir == datadir.Empty || dir == datadir.Restoring):
		return Decision{Action: Restore}
	case s.ManyGroups && (dir == datadir.Forked || dir == datadir.Diverged):
		return Decision{Action: Run}
	case isStopped && !hasWayOut:
		return exit(stop)
	}

	switch {
	case peers == Unasked:
		return Decision{Action: Ask}
	case dir == datadir.Empty:
		return decideEmpty(s, peers)
	case dir == datadir.Pending:
		return decidePending(s, peers)
	case dir == datadir.Fenced:
		return decideFenced(peers)
	case dir == datadir.BootstrappedTwice:
		return decideDuplicate(peers)
	case peers == Successor:
		return Decision{Action: Fence}
	case isStopped:
		return decideReplace(stop, s, peers)
	//mutant:false missing-wal-taken-for-lost
	case dir == datadir.NoWAL && peers == Silent: // a repair needs a peer, and the disk may yet be mounted
		return Decision{Wait, condition.NoWAL, 0}
	case dir == datadir.Usable && peers == OtherCluster:
		return exit(condition.Invalid)
	case dir == datadir.Usable && peers == Unlisted:
		return exit(condition.Removed)
	}
	return Decision{Action: Run}
}

// decideFenced leaves the files in place until the new cluster serves. Another recovery may need them.
func decideFenced(peers Peers) Decision {
	if peers == Successor {
		return Decision{Action: SetAside}
	}
	return Decision{Wait, condition.Replacing, 0}
}

// decidePending decides on the first start after a recovery. The fence makes the cancellation final: otherwise a server
// that restarts in a loop would take over as soon as a link fails, with data that is outdated by then.
func decidePending(s Settings, peers Peers) Decision {
	switch {
	case peers == OtherCluster:
		return Decision{Action: Fence}
	case peers == Silent:
		return Decision{Wait, condition.Recovering, 0}
	case s.Force: // only now: the directory does not list the old members, so that flag's own check would miss them
		return Decision{Action: Force}
	}
	return Decision{Action: Run}
}

// decideDuplicate leaves the files of a second bootstrap in place unless the original cluster has a quorum.
func decideDuplicate(peers Peers) Decision {
	switch peers {
	case Known:
		return Decision{Action: SetAside}
	case OtherCluster:
		return Decision{Wait, condition.Replacing, 0}
	}
	return Decision{Wait, condition.BootstrappedTwice, originalLimit}
}

// decideReplace decides on a directory that is reverted, or that is replaceable and has AutoReplace.
func decideReplace(cause condition.Kind, s Settings, peers Peers) Decision {
	switch {
	case peers == Unlisted: // otherwise a copy of a member's directory would evict that member at its next reboot
		return exit(condition.Clone)
	case peers == Forked:
		return exit(condition.LostWrite)
	case cause == condition.Reverted && peers == Stranded:
		return Decision{Action: Resume}
	case cause == condition.Reverted && peers == NoQuorum:
		return Decision{Wait, condition.Reverted, 0}
	case !s.AutoReplace:
		return exit(cause)
	case peers == Known, peers == Expected:
		return Decision{Action: Replace}
	case peers == None:
		return Decision{Wait, cause, dialLimit}
	}
	return Decision{Wait, condition.Replacing, 0}
}

// decideEmpty decides what to do with an empty directory.
func decideEmpty(s Settings, peers Peers) Decision {
	hasNobodyToJoin := peers == None && s.Mode != ModeNew
	switch {
	case peers == Known && s.AutoReplace:
		return Decision{Action: Replace}
	case peers == Known:
		return exit(condition.Lost)
	case peers == Namesake: // it returns, is removed, or counts as lost
		return Decision{Wait, condition.Joining, 0}
	case peers == OtherCluster, peers == Successor, hasNobodyToJoin:
		return exit(condition.Invalid)
	case peers == Unlisted && s.Mode == ModeNew:
		return exit(condition.Removed)
	case s.Mode == ModeNew && s.WasMember: // its volume was unmounted, and it would serve an empty cluster
		return Decision{Wait, condition.Replacing, 0}
	//mutant:false lone-placeholder-bootstraps
	case s.Mode == ModeNew && s.HasPlaceholder:
		return exit(condition.Invalid)
	case s.Mode == ModeNew && peers == Unconfirmed && !s.UnsafeBootstrap:
		return Decision{Wait, condition.Bootstrapping, 0}
	case s.Mode == ModeNew:
		return Decision{Action: Bootstrap}
	case peers == Expected:
		return Decision{Action: Join}
	case peers == Unlisted && s.Mode == ModeJoin:
		return Decision{Action: Add}
	case peers == Unlisted:
		return Decision{Wait, condition.Invalid, addedLimit}
	case s.AutoReplace: // it may be replacing a lost directory, which has to wait for a quorum
		return Decision{Wait, condition.Joining, 0}
	case peers == NoQuorum:
		return Decision{Wait, condition.Joining, joinLimit}
	}
	return Decision{Wait, condition.Unreachable, joinLimit}
}

func exit(kind condition.Kind) Decision { return Decision{Action: Exit, Condition: kind} }
