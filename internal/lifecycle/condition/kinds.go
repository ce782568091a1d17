package condition

import (
	"cmp"
	"strings"
)

// Kind is the type of a condition. Probes, metrics and reports show these strings, so they must not change.
type Kind string

// A member in one of these states resumes automatically.
const (
	DiskFull    Kind = "disk-full"
	DiskStalled Kind = "disk-stalled"
	Joining     Kind = "joining"     // it waits for a quorum to add it
	Migrating   Kind = "migrating"   // it converts etcd's data, or waits for the others to do so
	NoWAL       Kind = "wal-missing" // it waits for the WAL's disk, or for a peer to repair it from
	Replacing   Kind = "replacing"   // it waits for a quorum to replace its data directory
	Restarting  Kind = "restarting"
	Restoring   Kind = "restoring" // it restores the backup archive, or waits for the others to do so
)

// A member in one of these states exits.
const (
	Invalid           Kind = "invalid-settings"
	Unreachable       Kind = "cluster-unreachable"
	Removed           Kind = "removed"
	Fenced            Kind = "fenced"             // a recovery has replaced its cluster
	Lost              Kind = "directory-lost"     // its directory is empty, and the cluster lists another
	Reverted          Kind = "reverted"           // its directory is an older copy
	Superseded        Kind = "superseded"         // its directory was replaced while it was not mounted
	HalfReplaced      Kind = "half-replaced"      // the replacement of its directory was interrupted
	Clone             Kind = "clone"              // its directory is a copy of another member's
	BootstrappedTwice Kind = "bootstrapped-twice" // it has started a second cluster in an empty directory
	Corrupt           Kind = "corrupt"
	Unusable          Kind = "unusable"      // it has lost its votes, or its files do not belong together
	ForeignFiles      Kind = "foreign-files" // they may be the only copy of another member's data
	Diverged          Kind = "diverged"
	LostWrite         Kind = "lost-write" // it has committed entries that the leader is missing
)

// These explain why there is no connection to a member.
const (
	CertificateExpired Kind = "certificate-expired"
	OtherDirectory     Kind = "other-directory"   // the cluster lists another data directory for it
	OtherMember        Kind = "other-member"      // another member runs at its address
	RejectsDirectory   Kind = "rejects-directory" // it lists another data directory for this member
	SecondCluster      Kind = "second-cluster"    // it has the same cluster ID, but is from another bootstrap
)

const (
	replace = "replace the member:\n  balsa members replace {member} {url} --endpoints {endpoints}\nthen move {dir} " +
		"aside, and start this server with --initial-cluster-state existing, or with --join in place of " +
		"--initial-cluster"
	startOthers = "Start the other members, and check that this host reaches them"
	noQuorum    = ".\nIf the other members have no quorum, keep all directories and run \"balsa recover plan\""
	salvage     = `This member cannot repair itself. "balsa data check {dir}" lists what is corrupt. If this is the ` +
		`last copy, "balsa data salvage {dir} FILE" saves what is readable. If the other members have a quorum, ` +
		replace + noQuorum
	keepBoth = "Keep all data directories: each cluster may have writes that the other lacks. Check that every " +
		`member has its volume mounted. "balsa doctor" with the endpoints of all members shows what each cluster has`
)

var kinds = map[Kind]struct {
	exit int
	// replaceable means that a quorum of the other members has everything that the directory has.
	replaceable bool
	remedy      string // for a server's operator; empty if each error has its own
}{
	DiskFull: {remedy: "Free space on its disk, or grow the disk. The member resumes by itself"},
	Joining:  {remedy: startOthers + noQuorum},
	Migrating: {remedy: "Restart the remaining etcd members as Balsa. If the member that starts the Balsa cluster is " +
		`lost, stop all members, and run "balsa migrate rollback" on each: etcd's files have all data`},
	NoWAL: {remedy: "Mount the disk of {dir}/wal: the member then starts by itself. If that disk is lost, it " +
		"needs the others. " + startOthers + noQuorum},
	Replacing:  {remedy: "If its volume is not mounted, stop it and mount that. " + startOthers + noQuorum},
	Restarting: {remedy: "Wait until it has repaired itself, and check its disk"},
	Restoring: {remedy: "Start all members, or mount their volumes if those still have data. Check that this host " +
		"reaches them"},

	Invalid:     {exit: 3},
	Unreachable: {exit: 2},
	Removed: {exit: 20, remedy: "If nobody has removed it, check that the other members have their volumes mounted: " +
		`if they have bootstrapped again or were reverted, {dir} may have the only copy: keep it, and run "balsa ` +
		"recover plan\".\nTo add it back as a new member, move {dir} aside, and start it with --join {endpoints}"},
	Fenced: {exit: 20, remedy: "If that command was interrupted on this host, run it again. Otherwise move {dir} " +
		"aside, because it may have writes that the new cluster lacks, and start this server with --join"},
	Lost: {21, true, "If its volume is not mounted, mount it, or point --data-dir at it. If another server uses this " +
		"URL, give this one its own with --initial-advertise-peer-urls.\nIf that directory was lost, start this " +
		"server with --auto-replace, or " + replace + noQuorum},
	Reverted: {21, true, "If you have the current directory, put it back. Otherwise start this server with " +
		"--auto-replace, or " + replace + noQuorum},
	Superseded: {21, true, "The newer directory may be hidden under this one's mount point. Put it back, or start " +
		"this server with --auto-replace, or " + replace + noQuorum},
	HalfReplaced: {21, true, "Start this server with --auto-replace, which completes it"},
	Clone: {exit: 21, remedy: `If this is that member, advertise its URL, or run "balsa members update". Otherwise ` +
		"move {dir} aside, and start this server again"},
	BootstrappedTwice: {exit: 21, remedy: "If its volume is not mounted, mount it. Otherwise " + replace + noQuorum},
	Corrupt:           {exit: 22, remedy: salvage},
	Unusable:          {22, true, salvage},
	ForeignFiles: {exit: 22, remedy: "If another member's volume is mounted in {dir}, mount this member's own " +
		"instead. Otherwise keep the files. " + salvage},
	Diverged: {exit: 22, remedy: "Test this host's memory and disk (docs/operate/divergence.md), keep its data " +
		"directory as evidence, and " + replace},
	LostWrite: {exit: 22, remedy: "Keep the data directory {dir}, and do not replace this member: it may have the " +
		`only copy of these writes. Compare the members' histories with "balsa recover plan", or export this one ` +
		`with "balsa data salvage"`},

	OtherDirectory: {remedy: "Start it with the data directory that it had last. If this is that directory, the " +
		"other members may have been reverted, and it may have the only copy of the later writes: compare the " +
		`members' histories with "balsa recover plan". To continue without this directory, ` + replace},
	SecondCluster: {remedy: keepBoth},
}

// ExitCode returns the exit code of a server.
func (k Kind) ExitCode() int { return cmp.Or(kinds[k].exit, 1) }

// Replaceable reports whether the data directory may be moved aside, once a quorum has agreed to replace it.
func (k Kind) Replaceable() bool { return kinds[k].replaceable }

// Member has the values for the commands in a remedy.
type Member struct{ ID, Dir, PeerURL, Endpoints string }

// Remedy returns what the operator of a server should do, or "".
func (k Kind) Remedy(m Member) string {
	return strings.NewReplacer(
		"{member}", cmp.Or(m.ID, "MEMBER"), "{dir}", cmp.Or(m.Dir, "DATA-DIR"), "{url}", cmp.Or(m.PeerURL, "PEER-URL"),
		"{endpoints}", cmp.Or(m.Endpoints, "http://ANOTHER-MEMBER:2379"),
	).Replace(kinds[k].remedy)
}

// Header is the HTTP header in which the probes of a member that is not running report its Kind.
const Header = "Balsa-Condition"
