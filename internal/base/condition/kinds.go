package condition

import (
	"cmp"
	"errors"
	"maps"
	"slices"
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
	Recovering  Kind = "recovering"  // it waits for the chosen survivor of a takeover to start
	Restarting  Kind = "restarting"
	Restoring   Kind = "restoring" // it restores the backup archive, or waits for the others to do so
	Unlisted    Kind = "unlisted"  // as Replacing, but the members that respond do not list it: see Refine
	Namesake    Kind = "namesake"  // as Joining, but it waits for a member that has another's name, and is down

	// These are as Replacing, but its settings lack something without which the cluster admits no new directory.
	NoLogin      Kind = "login-missing"
	NoClientCert Kind = "client-certificate-missing"
	NoPeer       Kind = "peer-missing"

	NoWALSource Kind = "wal-source-missing" // as NoWAL, but the members that respond are from another bootstrap

	Bootstrapping Kind = "bootstrapping" // it is empty, and waits for all initial members to confirm that they are
	Archived      Kind = "archived"      // as Bootstrapping, but its backup archive has data, or cannot be read
)

// The cause of a wait wraps one of these to report a more specific kind. The member's probes still say Replacing,
// NoWAL, Joining or Bootstrapping, which scripts match.
var (
	ErrUnlisted     = errors.New("not listed by its peers")
	ErrNoLogin      = errors.New("only root can admit a new data directory")
	ErrNoClientCert = errors.New("the members do not accept its client certificate, or it does not accept theirs")
	ErrNoPeer       = errors.New("its settings lead to no other member")
	ErrNoWALSource  = errors.New("its peers may have bootstrapped a second cluster")
	ErrNamesake     = errors.New("its name is in use")
	ErrArchived     = errors.New("its cluster may have run before")
)

var refinements = []struct {
	of    Kind
	cause error
	kind  Kind
}{
	{Replacing, ErrUnlisted, Unlisted},
	{Replacing, ErrNoLogin, NoLogin},
	{Replacing, ErrNoClientCert, NoClientCert},
	{Replacing, ErrNoPeer, NoPeer},
	{Joining, ErrNoClientCert, NoClientCert},
	{NoWAL, ErrNoWALSource, NoWALSource},
	{Joining, ErrNamesake, Namesake},
	{Bootstrapping, ErrArchived, Archived},
}

// Refine returns the kind of a member that reports k, and waits for this cause.
func (k Kind) Refine(cause error) Kind {
	for _, r := range refinements {
		if r.of == k && errors.Is(cause, r.cause) {
			return r.kind
		}
	}
	return k
}

// A member in one of these states exits.
const (
	Invalid           Kind = "invalid-settings"
	Unreachable       Kind = "cluster-unreachable"
	Removed           Kind = "removed"
	Fenced            Kind = "fenced"             // a recovery has replaced its cluster
	Lost              Kind = "directory-lost"     // its directory is empty, and the cluster lists another
	Reverted          Kind = "reverted"           // its directory is an older copy
	Superseded        Kind = "superseded"         // the cluster lists another directory or peer key for it
	HalfReplaced      Kind = "half-replaced"      // the replacement of its directory was interrupted
	Clone             Kind = "clone"              // its directory is a copy of another member's
	BootstrappedTwice Kind = "bootstrapped-twice" // it has started a second cluster in an empty directory
	Corrupt           Kind = "corrupt"
	Unusable          Kind = "unusable"      // it has lost its votes, or its files do not belong together
	ForeignFiles      Kind = "foreign-files" // they may be the only copy of another member's data
	Diverged          Kind = "diverged"
	LostWrite         Kind = "lost-write" // it has committed entries that the leader is missing

	RecoveryInterrupted Kind = "recovery-interrupted" // while its files were moving
	RecoveryCanceled    Kind = "recovery-canceled"    // another cluster was serving at its first start
)

// These explain why there is no connection to a member.
const (
	CertificateExpired Kind = "certificate-expired"
	OtherDirectory     Kind = "other-directory"   // the cluster lists another data directory for it
	OtherMember        Kind = "other-member"      // another member runs at its address
	RejectsDirectory   Kind = "rejects-directory" // it lists another data directory for this member
	SecondCluster      Kind = "second-cluster"    // it has the same cluster ID, but is from another bootstrap
)

var kinds = map[Kind]struct {
	exit int
	// replaceable means that a quorum of the other members has everything that the directory has.
	replaceable bool
	// mayNeedReplacement means that the member has to be replaced, unless the operator finds a better directory.
	mayNeedReplacement bool
}{
	Invalid:           {exit: 3},
	Unreachable:       {exit: 2},
	Removed:           {exit: 20},
	Fenced:            {exit: 20},
	Lost:              {exit: 21, replaceable: true, mayNeedReplacement: true},
	Reverted:          {exit: 21, replaceable: true, mayNeedReplacement: true},
	Superseded:        {exit: 21, replaceable: true, mayNeedReplacement: true},
	HalfReplaced:      {exit: 21, replaceable: true},
	Clone:             {exit: 21},
	BootstrappedTwice: {exit: 21, mayNeedReplacement: true},
	Corrupt:           {exit: 22, mayNeedReplacement: true},
	Unusable:          {exit: 22, replaceable: true, mayNeedReplacement: true},
	ForeignFiles:      {exit: 22, mayNeedReplacement: true},
	Diverged:          {exit: 22, mayNeedReplacement: true},
	LostWrite:         {exit: 22},
	OtherDirectory:    {mayNeedReplacement: true},

	RecoveryInterrupted: {exit: 20},
	RecoveryCanceled:    {exit: 20},
}

// ExitCode returns the exit code of a server.
func (k Kind) ExitCode() int { return cmp.Or(kinds[k].exit, 1) }

// WithExitCode returns the kinds with which a server exits with this code, sorted. It omits those of code 1.
func WithExitCode(code int) []Kind {
	all := slices.Sorted(maps.Keys(kinds))
	return slices.DeleteFunc(all, func(k Kind) bool { return code == 1 || k.ExitCode() != code })
}

// Replaceable reports whether the data directory may be moved aside, once a quorum has agreed to replace it.
func (k Kind) Replaceable() bool { return kinds[k].replaceable }

// MayNeedReplacement reports whether the member has to be replaced if its Hint does not help.
func (k Kind) MayNeedReplacement() bool { return kinds[k].mayNeedReplacement }
