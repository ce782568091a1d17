// Package objstore is the object store of a backup archive. Package archive makes all its requests through a Store.
//
// A bucket, a Dir and the fake of the tests implement Store. An application's ObjectStore has fewer methods, and Adapt
// completes it. A Retrier adds deadlines, retries and hedged requests to any Store.
package objstore

import (
	"context"
	"errors"
	"io/fs"
	"math"

	"github.com/balsa-raft/balsa/internal/base/bounded"
)

// Store is an object store. It is safe for concurrent use. Its names and its guarantees are those of balsa.ObjectStore.
// Each method returns when ctx ends, and may report its progress to MeterOf(ctx).
type Store interface {
	// Put stores an object atomically and durably.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an object. If there is none, its error wraps fs.ErrNotExist. If it has more than ObjectBytesMax, its
	// error wraps bounded.ErrTooLarge.
	Get(ctx context.Context, name string) (Object, error)
	// Head fails like Get if there is no such object. It may download the object, so use it only for small ones.
	Head(ctx context.Context, name string) error
	// Peek reads one byte, and so fails for an object in cold storage, unlike Head. It returns no version if the store
	// has none, or would send the whole object.
	Peek(ctx context.Context, name string) (version string, _ error)
	// List returns one page of a listing: see ListPages.
	List(ctx context.Context, q Query) (Page, error)
	// Delete removes 1 to BatchMax objects, in any order. A missing one is no error. Some servers fail for several
	// names, although they can delete each of them.
	Delete(ctx context.Context, names ...string) error
	// CloseIdle closes the idle connections, which would otherwise outlive the member. The store remains usable.
	CloseIdle()
	// Pace returns the same value at each call.
	Pace() Pace
}

// BatchMax is S3's limit for a page of a listing, and for a deletion.
const BatchMax = 1000

// ObjectBytesMax is above the largest payload, of 64 MiB, with its header and the overhead of encryption. A larger
// object is corrupt, and is not downloaded.
const ObjectBytesMax = 80 << 20

// Object is the data of an object, and its version.
type Object struct {
	Data []byte
	// Version changes whenever the object does, as an ETag does. It is empty if the store has no versions.
	Version string
}

// Pace says how often a leader repeats the requests that only look for changes and corruption.
// docs/internals/data-integrity.md has the resulting times.
type Pace struct {
	// ListsRecords makes each poll list the ownership records, instead of requesting only the next signal. That also
	// finds the records of releases that do not signal. And NFS clients cache for a minute that a name is missing.
	ListsRecords bool
	// NamesPerCheck paces the listings of the verified objects. If it is 100, every third check lists 300 objects.
	NamesPerCheck int
	// ScrubsAlways makes each check download some unchanged objects again, whatever their age.
	ScrubsAlways bool
}

// BilledPace is for a store that may charge for each request.
func BilledPace() Pace { return Pace{NamesPerCheck: 100} }

// FreePace is for a store whose requests cost nothing.
func FreePace() Pace { return Pace{ListsRecords: true, NamesPerCheck: math.MaxInt, ScrubsAlways: true} }

// ErrBusy is wrapped by the error of a store that asks its client to back off.
var ErrBusy = errors.New("the store is temporarily unavailable")

// IsFinal reports whether a request with this result is not retried. A retry after errVanished would succeed, and hide
// the error.
func IsFinal(err error) bool {
	isUnusable := errors.Is(err, fs.ErrPermission) || errors.Is(err, bounded.ErrTooLarge)
	return err == nil || isMissing(err) || isUnusable || errors.Is(err, errVanished)
}

func isMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }
