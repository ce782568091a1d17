package archive

import (
	"context"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
)

// Archive is the objects of one group in a store.
//
// One that is made by a literal sends its requests directly, one at a time, and without deadlines or pauses. That is
// for tests and checks that have no clock.
type Archive struct {
	Store   objstore.Store
	Prefix  string // prefix of all names: empty, or ends with a slash
	Encrypt func(io.Writer) (io.WriteCloser, error)
	Decrypt func(io.Reader) (io.Reader, error)
	Settings

	// These are nil in an Archive that is made by a literal.
	retrier   *objstore.Retrier // the same as Store
	scheduler objstore.Scheduler
	isolator  *isolator
}

// Zstd is the server's compression. The standard library has none, so the library uses gzip.
type Zstd interface {
	CompressZstd(dst, src []byte) []byte
	// DecompressZstd must not grow dst beyond its capacity.
	DecompressZstd(dst, src []byte) ([]byte, error)
}

// Settings are what the server knows about its archive beyond the exported fields of balsa.Archive.
// They are zero for an application's archive.
type Settings struct {
	Zstd  Zstd // nil: gzip
	URL   string
	KeyID string // identifies the keys of Encrypt
	// Recipients are those public keys, separated by commas.
	Recipients string
	// With an automatic restore: the history that it names, if any, and the names of the members that it lists.
	History string
	Listed  []string

	// Ready, if not nil, delays the first request of a Runner until it is closed.
	Ready <-chan struct{}
	// Schedule, if not nil, replaces the FullInterval and the Retention of Options. It must not block.
	Schedule func() Schedule
	// OnLoss, if not nil, gets an archived end that the leader's log lacks. The leader uploads nothing until it returns
	// nil, so a crash does not lose the evidence. It may be called again for the same end.
	OnLoss func(ctx context.Context, end Point) error
}

// Schedule says when a leader takes full backups, and which it keeps.
type Schedule struct {
	FullInterval, Retention time.Duration
	PruneInterval           time.Duration // at least Retention/PruneInterval full backups stay
	IsAssumed               bool          // no member is known to have chosen Retention
}

// isServers reports whether the archive is a server's, whose restores call Choose and bump the revision.
func (s Settings) isServers() bool { return s.URL != "" || s.History != "" }

// New returns the archive in the store of a balsa.Archive, without Settings.
func New(
	objects objstore.ObjectStore,
	encrypt func(io.Writer) (io.WriteCloser, error),
	decrypt func(io.Reader) (io.Reader, error),
) *Archive {
	a := NewScheduled(objstore.Adapt(objects), objstore.GoScheduler{})
	a.Encrypt, a.Decrypt = encrypt, decrypt
	return a
}

// NewScheduled returns an archive that retries and hedges its requests, reads ahead, and isolates failing objects.
func NewScheduled(store objstore.Store, scheduler objstore.Scheduler) *Archive {
	retrier := objstore.NewRetrier(store, scheduler)
	return &Archive{Store: retrier, retrier: retrier, scheduler: scheduler, isolator: newIsolator(scheduler.Now)}
}

// CloseIdle closes a store's idle connections, which would otherwise outlive the member. The store remains usable.
func CloseIdle(objects objstore.ObjectStore) { objstore.Adapt(objects).CloseIdle() }

// failFast returns a copy of the archive: see objstore.Retrier.FailFast.
func (a *Archive) failFast() *Archive { return a.withRetrier((*objstore.Retrier).FailFast) }

// impatient returns a copy of the archive: see objstore.Retrier.Impatient.
func (a *Archive) impatient() *Archive { return a.withRetrier((*objstore.Retrier).Impatient) }

func (a *Archive) withRetrier(derive func(*objstore.Retrier) *objstore.Retrier) *Archive {
	derived := *a
	if a.retrier != nil {
		derived.retrier = derive(a.retrier)
		derived.Store = derived.retrier
	}
	return &derived
}
