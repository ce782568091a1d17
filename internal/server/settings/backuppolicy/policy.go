// Package backuppolicy decides which backup settings a member uses: its own flags, and otherwise the cluster's
// (ADR 50). Each member stores a Policy in its data directory, and sends it to its peers.
package backuppolicy

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/node"
)

// None is the URL that ends backups, and the recipients that end encryption.
const None = archiveurl.None

// The values that apply if no member has ever set another.
const (
	DefaultInterval  = node.DefaultFullInterval
	DefaultRetention = node.DefaultRetention
)

// Unlimited is a retention that deletes nothing.
const Unlimited = time.Duration(math.MaxInt64)

// Flags are the backup settings that a member was started with. Zero means that one is not set.
type Flags struct {
	URL                 string // a directory is an absolute path
	Recipients          string // public keys, separated by commas
	Interval, Retention time.Duration

	Archives Archives // nil for a server that cannot open a URL, and so inherits only the durations
}

// Archives opens the archives that URLs name.
type Archives interface {
	// Open does not access the archive. Without mayCreate, uploads to a directory that does not exist fail.
	Open(url, recipients string, mayCreate bool) (*node.Archive, error)
	// IsMissing reports whether a URL is a directory that this host is not known to have.
	IsMissing(ctx context.Context, url string) bool
	// IsSameBucket reports whether two URLs differ at most in how they reach a bucket.
	IsSameBucket(a, b string) bool
}

// Policy is the backup settings of one member. Members of different releases exchange it as JSON.
type Policy struct {
	URL        Setting[string]        `json:"url,omitzero"`
	Recipients Setting[string]        `json:"recipients,omitzero"`
	Interval   Setting[time.Duration] `json:"interval,omitzero"`
	Retention  Setting[time.Duration] `json:"retention,omitzero"`
}

// Setting is a last-writer-wins register with a Lamport clock.
type Setting[T cmp.Ordered] struct {
	Value   T      `json:"value"` // zero if no member is known to have set it
	Source  Source `json:"source"`
	Version uint64 `json:"version"` // of Value
	Clock   uint64 `json:"clock"`   // the highest version that the member has seen
}

// Source says where a member has a value from.
type Source string

// The values are stored.
const (
	FromFlag       Source = "flag"
	FromFormerFlag Source = "former-flag" // of an earlier start
	FromPeer       Source = "peer"
)

// IsInherited reports whether the setting has a value that the member's flags lack.
func (s Setting[T]) IsInherited() bool { return s.Source == FromFormerFlag || s.Source == FromPeer }

// IsOn reports whether a URL or a list of recipients enables its feature.
func IsOn(s Setting[string]) bool { return s.Value != "" && s.Value != None }

// WithFlags returns the policy of a member that had p, and now starts with f.
func (p Policy) WithFlags(f Flags) Policy {
	return Policy{
		p.URL.withFlag(f.URL), p.Recipients.withFlag(f.Recipients),
		p.Interval.withFlag(f.Interval), p.Retention.withFlag(f.Retention),
	}
}

func (s Setting[T]) withFlag(flag T) Setting[T] {
	var unset T
	switch {
	case flag == unset && s.Source == FromFlag:
		s.Source = FromFormerFlag
	case flag == unset:
	case flag == s.Value:
		s.Source = FromFlag
	default:
		s.Clock++
		s.Value, s.Source, s.Version = flag, FromFlag, s.Clock
	}
	return s
}

// Outdated returns p with values that any peer's newer or longer one replaces.
func (p Policy) Outdated() Policy {
	p.URL.Version, p.Recipients.Version, p.Interval.Version, p.Retention.Version = 0, 0, 0, 0
	return p
}

// Inherit returns p with the voters' newest value for each setting that is not a flag of this member. archives may be
// nil.
func (p Policy) Inherit(ctx context.Context, voters []Policy, archives Archives) Policy {
	p.Interval = p.Interval.inherit(each(voters, func(v Policy) Setting[time.Duration] { return v.Interval }))
	p.Retention = p.Retention.inherit(each(voters, func(v Policy) Setting[time.Duration] { return v.Retention }))
	if archives == nil {
		return p
	}
	recipients := each(voters, func(v Policy) Setting[string] { return v.Recipients })
	p.Recipients = inheritText(p.Recipients, recipients, func(Setting[string]) bool { return true })
	own := p.URL
	// Hosts may reach one archive by different paths or endpoints, and this host's own are known to work here.
	suitsHost := func(s Setting[string]) bool {
		isOtherRoute := own.Source == FromFormerFlag && archives.IsSameBucket(own.Value, s.Value)
		return s.Value == None || !isOtherRoute && !archives.IsMissing(ctx, s.Value)
	}
	p.URL = inheritText(own, each(voters, func(v Policy) Setting[string] { return v.URL }), suitsHost)
	return p
}

func each[T cmp.Ordered](all []Policy, field func(Policy) Setting[T]) (set []Setting[T]) {
	for _, p := range all {
		var unset T
		if s := field(p); s.Value != unset {
			set = append(set, s)
		}
	}
	return set
}

// inherit takes the newest value, and the greatest of equally new ones.
func (s Setting[T]) inherit(peers []Setting[T]) Setting[T] {
	s = s.observe(peers)
	for _, peer := range peers {
		isBetter := cmp.Or(cmp.Compare(peer.Version, s.Version), cmp.Compare(peer.Value, s.Value)) > 0
		if s.Source != FromFlag && isBetter {
			s = s.adopt(peer)
		}
	}
	return s
}

func (s Setting[T]) observe(peers []Setting[T]) Setting[T] {
	for _, peer := range peers {
		s.Clock = max(s.Clock, peer.Version)
	}
	return s
}

func (s Setting[T]) adopt(peer Setting[T]) Setting[T] {
	if peer.Value != s.Value {
		s.Value, s.Source = peer.Value, FromPeer
	}
	s.Version = peer.Version
	return s
}

// inheritText takes the newest value that suits this host. It takes another only in place of nothing.
func inheritText(s Setting[string], peers []Setting[string], suits func(Setting[string]) bool) Setting[string] {
	if s = s.observe(peers); s.Source == FromFlag {
		return s
	}
	// While a voter's flag asks for backups or encryption, a missing flag must not end them.
	isWanted := slices.ContainsFunc(peers, func(p Setting[string]) bool { return p.Source == FromFlag && IsOn(p) })
	isVoid := func(p Setting[string]) bool { return p.Value == "" || p.Value == None && isWanted }
	peers = slices.DeleteFunc(peers, isVoid)
	slices.SortStableFunc(peers, func(a, b Setting[string]) int { return rank(b, a) })
	for _, peer := range peers {
		isBetter := isVoid(s) || rank(peer, s) > 0
		mayFitBetter := s.Source == FromPeer && IsOn(peer) && peer.Value != s.Value
		if (isBetter || mayFitBetter && !suits(s)) && suits(peer) {
			return s.adopt(peer)
		}
	}
	if isVoid(s) && len(peers) > 0 {
		return s.adopt(peers[0])
	}
	return s
}

// rank orders values by version. Of equally new ones, None comes first.
func rank(a, b Setting[string]) int {
	switch {
	case a.Version != b.Version || IsOn(a) == IsOn(b):
		return cmp.Compare(a.Version, b.Version)
	case IsOn(a):
		return 1
	}
	return -1
}

// Schedule returns the interval and the retention, with their defaults.
func (p Policy) Schedule() (interval, retention time.Duration) {
	return cmp.Or(p.Interval.Value, DefaultInterval), cmp.Or(p.Retention.Value, DefaultRetention)
}

// Kept returns the interval and the retention with which a leader keeps all that it or one of its peers would keep.
func (p Policy) Kept(peers []Policy) (interval, retention time.Duration) {
	interval, retention = p.Schedule()
	for _, peer := range peers {
		interval = min(interval, cmp.Or(peer.Interval.Value, interval))
		//mutant:skip leader-prunes-by-its-own-retention
		retention = max(retention, peer.Retention.Value)
	}
	return interval, retention
}

// IsValid reports whether a policy from a file or a peer can be used.
func (p Policy) IsValid() bool { return p.Interval.Value >= 0 && p.Retention.Value >= 0 }
