package condition

import (
	"cmp"
	"strconv"

	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/base/shell"
)

// A server cannot tell whether it is its member or a copy beside it, nor whether the others have a quorum. So no remedy
// has a command that changes the membership: it points to the doctor, which decides in package diagnosis.
// The exception is Namesake, for which the server has the doctor's verdict.

// Member has the arguments for a remedy.
type Member struct {
	Dir, PeerURL, Endpoints string
	Down                    uint64 // with Namesake: the member that is down, if the others can do without it
}

// Remedy returns what the operator of a server should do, or nil.
func (k Kind) Remedy(m Member) remedy.Remedy {
	m.Endpoints = k.remedyEndpoints(m.Endpoints)
	switch hint := k.Hint(m); {
	case k == Unlisted:
		return remedy.Join(hint, remedy.Text(".\n"), remedy.Do(remedy.RunDoctor, `Keep the directory until `+
			`"{command}", with the endpoints of this server and of all members, prints how to rejoin`))
	case k == Namesake:
		return remedy.Join(hint, remedy.Text(".\n"), m.removal())
	case k.MayNeedReplacement():
		return remedy.Join(hint, remedy.Text(".\n"), m.replacement(k), recoverWithoutQuorum())
	default:
		return hint
	}
}

// remedyEndpoints returns the endpoints that the server knows, or a placeholder if they belong to the wrong cluster.
func (k Kind) remedyEndpoints(known string) string {
	switch k {
	case Fenced: // the known members are those of the old cluster
		return "CLIENT-URL-OF-THE-NEW-CLUSTER"
	case BootstrappedTwice: // the known members are in the second cluster, where the doctor may well find a leader
		return "CLIENT-URL-OF-THE-ORIGINAL-CLUSTER"
	}
	return known
}

func (m Member) replacement(k Kind) remedy.Remedy {
	how := remedy.Do(remedy.GiveUpDirectory, "follow its steps to replace the member")
	if k.Replaceable() { // the leader rejects that while another server runs as the member
		how = remedy.Join(remedy.Do(remedy.EnableAutoReplace, "start this server with --auto-replace, or "), how)
	}
	return remedy.Join(
		remedy.Text("To continue without this directory, in a cluster with other members:\n"),
		remedy.Numbered(
			m.checkCluster(),
			remedy.Do(remedy.RenameServer, "If this member is running there, this server is a duplicate. Leave the "+
				"member alone, and give this server its own --name, --initial-advertise-peer-urls and --data-dir."),
			remedy.Join(remedy.Text("If it reports a leader, and this member as unreachable, "), how)))
}

// removal returns the step that removes the member for which a server waits, or else the one that finds that step.
func (m Member) removal() remedy.Remedy {
	if m.Down == 0 {
		return m.checkCluster()
	}
	args := remedy.Args{Member: strconv.FormatUint(m.Down, 16), Flags: m.flags()}
	return args.Show(remedy.RemoveMember, "To remove it, with the TLS flags and --user that the cluster's clients need")
}

// WrongCluster returns the remedy for a usable directory of another cluster than the one in --join.
func WrongCluster(m Member) remedy.Remedy {
	return remedy.Join(
		remedy.Do(remedy.FixSettings, "If --join or --data-dir is wrong, correct it. Otherwise:\n"),
		remedy.Numbered(
			m.checkCluster(),
			m.do(remedy.RecoverLastCopy, `If its members have bootstrapped again or were reverted, {dir} may have `+
				`the only copy of your data: keep it, and run "{command}".`),
			m.do(remedy.Rejoin, "Only if that cluster has a leader and your data, and the cluster of this directory "+
				"is no longer in use, move {dir} aside, and start this server again")))
}

// RestoredWithoutReplica returns the remedy for a replica whose voters are in another cluster.
func RestoredWithoutReplica() remedy.Remedy {
	return remedy.Text("If the voters were restored from a backup, each replica must join them again: stop it, move " +
		"the contents of its data directory aside, and start it with --replica and --join. Keep those files: they " +
		"may have later writes than the backup. See " + manual.URL("docs/operate/restore.md#rejoin-the-replicas") + ".")
}

// LogContinues reports whether a log that starts at index first continues a state with the given applied index. Only
// such a state can repair the store. If the doctor had its own rule, it could promise a repair that never starts.
func LogContinues(first, applied uint64) bool { return first <= applied+1 }

// RestoreOrRecover ends the advice for a cluster in which no member can repair the store. Salvaged files could not be
// compared: a stale member reports no loss, and its revision does not show a missed change of users or leases.
func RestoreOrRecover() remedy.Remedy {
	return remedy.Join(
		remedy.Do(remedy.RestoreBackup, "restore a backup. "),
		remedy.Do(remedy.RecoverReadable,
			`Or stop all members, and compare what each can still read, starting with "{command}"`))
}

// MountWAL comes before any advice that gives up on a lost log: the log may be intact, on a volume of its own.
func MountWAL() remedy.Remedy {
	return remedy.Do(remedy.MountVolume, "If a WAL's volume is not mounted, stop that member and mount it. ")
}

// JoinFlags returns the change to a server's configuration with which it joins at urls. Without the exception, the
// operator would turn off the automatic restore.
func JoinFlags(urls string) remedy.Remedy {
	return remedy.Args{Endpoints: urls}.Do(remedy.JoinAt,
		"{command} in place of --initial-cluster (with --backup-auto-restore, set both)")
}

// JoinLogin is the sentence that follows JoinFlags, unless the server is known to need no login.
const JoinLogin = "With authentication, but without a peer certificate from a CA, also set BALSA_USER and " +
	"BALSA_PASSWORD to a user with the root role"

func (m Member) checkCluster() remedy.Remedy {
	return remedy.Args{Flags: m.flags()}.Show(remedy.RunDoctor,
		"Check the cluster, with the TLS flags and --user that its clients need")
}

func recoverWithoutQuorum() remedy.Remedy {
	return remedy.Do(remedy.PlanRecovery,
		".\nIf the other members have no quorum, keep all directories and run \"{command}\"")
}

// do returns a step about the member's data directory.
func (m Member) do(action remedy.Action, template string) remedy.Remedy {
	return remedy.Args{Dir: m.Dir}.Do(action, template)
}

func (m Member) endpoints() string { return cmp.Or(m.Endpoints, "CLIENT-URL-OF-ANOTHER-MEMBER") }
func (m Member) flags() string     { return "--endpoints " + shell.Quote(m.endpoints()) }
