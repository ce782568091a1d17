package condition

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/encoding/shell"
)

// A server cannot tell whether it is its member or a copy beside it, nor whether the others have a quorum. So no remedy
// has a command that changes the membership: it points to the doctor, which decides in package diagnosis.
// The exception is Namesake, for which the server has the doctor's verdict.

const (
	startOthers = "Start the other members, and check that this host reaches them"
	noQuorum    = ".\nIf the other members have no quorum, keep all directories and run \"balsa recover plan\""
)

// LogContinues reports whether a log that starts at index first continues a state with the given applied index. Only
// such a state can repair the store. If the doctor had its own rule, it could promise a repair that never starts.
func LogContinues(first, applied uint64) bool { return first <= applied+1 }

// RestoreOrRecover ends the advice for a cluster in which no member can repair the store. Salvaged files could not be
// compared: a stale member reports no loss, and its revision does not show a missed change of users or leases.
const RestoreOrRecover = `restore a backup. Or stop all members, and compare what each can still read, starting with ` +
	`"balsa recover report DATA-DIR report.json"`

// MountWAL comes before any advice that gives up on a lost log: the log may be intact, on a volume of its own.
const MountWAL = "If a WAL's volume is not mounted, stop that member and mount it"

// JoinFlags returns the change to a server's configuration with which it joins at urls. Without the exception, the
// operator would turn off the automatic restore.
func JoinFlags(urls string) string {
	return "--join " + urls + " in place of --initial-cluster (with --backup-auto-restore, set both)"
}

var joinAgain = "Start this server with its usual configuration, and with " + JoinFlags("{endpoints}") +
	". With authentication, also set BALSA_USER and BALSA_PASSWORD"

var checkCluster = shell.Step("Check the cluster, with the TLS flags and --user that its clients need",
	"balsa doctor --endpoints {endpoints}")

var salvage = shell.Step("This member cannot repair itself. To list what is corrupt", "balsa data check {dir}") + "\n" +
	shell.Step("If this is the last copy, save what is readable", "balsa data salvage {dir} FILE") +
	"\nThe only member of a cluster continues by restoring that file or a backup"

// hints are what an operator can do whatever the state of the cluster. A kind has none if each error has its own.
var hints = map[Kind]string{
	DiskFull: "Free space on its disk, or grow the disk. The member resumes by itself",
	Joining:  startOthers + noQuorum,
	Migrating: "If the migration waits for a member whose disk is lost, stop all members, and run " +
		`"balsa migrate rollback" on each: etcd's files have all data`,
	Namesake: "If this server is an additional member, give it its own --name. If the other member is rebooting, " +
		"wait: this server joins once that is back. If its host is permanently lost, remove it: this server then " +
		"joins by itself",
	NoWAL: "Mount the disk of {dir}/wal: the member then starts by itself. If that disk is lost, it needs the " +
		"others. " + startOthers + noQuorum,
	NoWALSource: "Do not replace this member: {dir} may have the only copy of your data.\n" + shell.Steps(
		"Check that every member has its volume mounted, and this one the disk of {dir}/wal.",
		"If the others lack your data, because they have bootstrapped again or were reverted, stop all members, and "+
			`run "balsa recover plan".`,
		"Only if they have a leader and your data, move {dir} aside, and start this server again"),
	Replacing:  "If its volume is not mounted, stop it and mount that. " + startOthers + noQuorum,
	Restarting: "Wait until it has repaired itself, and check its disk",
	Restoring: "Start all members, or mount their volumes if those still have data. Check that this host reaches " +
		`them. If one cannot come back, and only the archive has your data, run "balsa backup restore"`,
	Unlisted: "If its volume is not mounted, stop it and mount that. " + startOthers + noQuorum,

	Removed: "If nobody has removed it, check that the other members have their volumes mounted: if they have " +
		`bootstrapped again or were reverted, {dir} may have the only copy: keep it, and run "balsa recover plan".` +
		"\nTo add it back as a new member:\n" + shell.Steps(
		"Move all contents of {dir} aside. Deleting member/, as for etcd, is not enough: Balsa's files are beside it.",
		joinAgain),
	Fenced: "If that command was interrupted on this host, run it again. Otherwise join the new cluster:\n" +
		shell.Steps("Move all contents of {dir} aside, and keep them: they may have writes that the new cluster lacks.",
			joinAgain),
	Lost: "If its volume is not mounted, mount it, or point --data-dir at it",
	Reverted: "If you have the current directory, put it back. If all volumes were restored from snapshots, start " +
		"all members: they compare their logs, and continue from the newest if that is safe",
	Superseded:   "The newer directory may be hidden under this one's mount point. If so, put it back",
	HalfReplaced: "Start this server with --auto-replace, which completes it",
	Clone: "That member may be running elsewhere, so do not replace or update it.\n" +
		"To make this copy a separate cluster, as for staging:\n" + shell.Steps(
		shell.Step("As the server's user, create a cluster that has a new ID, and never uploads to a backup archive",
			"balsa snapshot restore {dir} --data-dir {new-dir} --drill --initial-advertise-peer-urls {url}"),
		"Start this server with its usual configuration and --data-dir {new-dir}, but without --join and "+
			"--initial-cluster.",
		"Start the other copies with empty data directories, and with this server's client URL in --join.") +
		"\nTo add it to the original cluster as another member, move {dir} aside, and start this server again with " +
		"its own --name and with --join.\n" +
		`If the member itself has moved here, "balsa doctor" on the original cluster says how to replace it`,
	BootstrappedTwice: "If its volume is not mounted, mount it",
	Corrupt:           salvage,
	Unusable:          salvage,
	ForeignFiles: "If another member's volume is mounted in {dir}, mount this member's own instead. Otherwise keep " +
		"the files. " + salvage,
	Diverged: "Test this host's memory and disk (docs/operate/divergence.md), and keep its data directory as evidence",
	LostWrite: "Keep the data directory {dir}, and do not replace this member: it may have the only copy of these " +
		`writes. Compare the members' histories with "balsa recover plan", or export this one with ` +
		`"balsa data salvage {dir} FILE"`,

	OtherDirectory: "Start it with the data directory that it had last. If this is that directory, the other members " +
		"may have been reverted, and it may have the only copy of the later writes: compare the members' histories " +
		`with "balsa recover plan"`,
	SecondCluster: "Keep all data directories: each cluster may have writes that the other lacks. Check that every " +
		`member has its volume mounted. "balsa doctor" with the endpoints of all members shows what each cluster has`,
}

// Member has the values for the commands in a remedy.
type Member struct {
	Dir, PeerURL, Endpoints string
	Down                    uint64 // with Namesake: the member that is down, if the others can do without it
}

// Hint returns the part of the remedy that does not depend on the other members, or "".
func (k Kind) Hint(m Member) string { return m.fill(hints[k]) }

// Remedy returns what the operator of a server should do, or "".
func (k Kind) Remedy(m Member) string {
	if k == Unlisted {
		return k.Hint(m) + ".\n" + `Keep the directory until "balsa doctor", with the endpoints of this server ` +
			"and of all members, prints how to rejoin"
	}
	if k == Namesake {
		return k.Hint(m) + ".\n" + m.fill(m.removal())
	}
	if !k.MayNeedReplacement() {
		return k.Hint(m)
	}
	how := "follow its steps to replace the member"
	if k.Replaceable() { // the leader rejects that while another server runs as the member
		how = "start this server with --auto-replace, or " + how
	}
	return m.fill(hints[k] + ".\nTo continue without this directory, in a cluster with other members:\n" + shell.Steps(
		checkCluster,
		"If this member is running there, this server is a duplicate. Leave the member alone, and give this server "+
			"its own --name, --initial-advertise-peer-urls and --data-dir.",
		"If it reports a leader, and this member as unreachable, "+how) + noQuorum)
}

// removal returns the step that removes the member for which a server waits, or else the one that finds that step.
func (m Member) removal() string {
	if m.Down == 0 {
		return checkCluster
	}
	return shell.Step("To remove it, with the TLS flags and --user that the cluster's clients need",
		fmt.Sprintf("balsa members remove %x --endpoints {endpoints}", m.Down))
}

// WrongCluster returns the remedy for a usable directory of another cluster than the one in --join.
func WrongCluster(m Member) string {
	return m.fill("If --join or --data-dir is wrong, correct it. Otherwise:\n" + shell.Steps(
		checkCluster,
		"If its members have bootstrapped again or were reverted, {dir} may have the only copy of your data: keep it, "+
			`and run "balsa recover plan".`,
		"Only if that cluster has a leader and your data, and the cluster of this directory is no longer in use, "+
			"move {dir} aside, and start this server again"))
}

func (m Member) fill(text string) string {
	dir := cmp.Or(m.Dir, "DATA-DIR")
	return strings.NewReplacer(
		"{dir}", shell.Path(dir), "{new-dir}", shell.Path(strings.TrimRight(dir, "/")+".new"),
		"{url}", shell.Quote(cmp.Or(m.PeerURL, "PEER-URL")),
		"{endpoints}", shell.Quote(cmp.Or(m.Endpoints, "CLIENT-URL-OF-ANOTHER-MEMBER")),
	).Replace(text)
}
