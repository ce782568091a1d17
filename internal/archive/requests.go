package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/base/bounded"
)

// The requests of an archive. Their names are relative to Archive.Prefix.

// attemptsMax is the number of attempts before a request's error is returned.
const attemptsMax = 3

// retry reports corruption only if every attempt found it. Callers give up on a corrupt object, but not after a
// timeout.
func (a *Archive) retry(ctx context.Context, request func() error) (err error) {
	hasRetried := a.retrier != nil
	for range attemptsMax {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		failed := request()
		if failed == nil || hasRetried && !errors.Is(failed, ErrCorrupt) {
			return failed
		}
		if err == nil || !errors.Is(failed, ErrCorrupt) {
			err = failed
		}
	}
	return err
}

// errReadBack marks the failure of an upload that has probably left its object.
var errReadBack = errors.New("read back")

// put stores an object, and reads it back. It returns the version that it has read, if that is known.
func (a *Archive) put(ctx context.Context, name string, data []byte) (version string, err error) {
	err = a.retry(ctx, func() error {
		if err := a.Store.Put(ctx, a.Prefix+name, data); err != nil {
			return fmt.Errorf("upload %s: %w", name, err)
		}
		stored, err := a.Store.Get(ctx, a.Prefix+name)
		if err != nil {
			return fmt.Errorf("%w %s: %w", errReadBack, name, err)
		}
		//mutant:false archive-upload-not-verified
		if !bytes.Equal(stored.Data, data) {
			return corrupt(name, "it differs from what was uploaded")
		}
		version = stored.Version
		return nil
	})
	return version, err
}

// get reads an object, and verifies it against the checksum in its name. A missing object counts as corrupt.
func (a *Archive) get(ctx context.Context, name string) (object, error) {
	var data []byte
	err := a.retry(ctx, func() (err error) {
		switch data, err = a.download(ctx, name); {
		case errors.Is(err, fs.ErrNotExist):
			return corrupt(name, "it is missing, or was pruned meanwhile")
		case errors.Is(err, bounded.ErrTooLarge):
			return corrupt(name, err)
		case err != nil:
			return fmt.Errorf("%w %s: %w", errDownload, name, err)
		//mutant:false archive-checksum-ignored
		case !strings.HasSuffix(name, checksum(data)):
			return corrupt(name, "checksum mismatch")
		}
		return nil
	})
	if err != nil {
		return object{}, err
	}
	return decodeObject(name, data)
}

// exists must be used only for small objects.
func (a *Archive) exists(ctx context.Context, name string) (bool, error) {
	err := a.impatient().Store.Head(ctx, a.Prefix+name)
	if isMissing(err) {
		return false, nil
	}
	return err == nil, err
}

func (a *Archive) peek(ctx context.Context, name string) (version string, _ error) {
	return a.impatient().Store.Peek(ctx, a.Prefix+name)
}

// list returns the sorted names in dir that come after dir+after.
func (a *Archive) list(ctx context.Context, dir, after string) ([]string, error) {
	names, _, err := a.listFirst(ctx, dir, after, 0)
	return names, err
}

// listFirst is list, but may stop after n names if n is positive. isComplete reports that it has not stopped.
func (a *Archive) listFirst(ctx context.Context, dir, after string, n int) (_ []string, isComplete bool, _ error) {
	listing, err := a.listPages(ctx, objstore.Query{Dir: dir, After: dir + after, Limit: n})
	if err != nil {
		return nil, false, err
	}
	return slices.Sorted(maps.Keys(listing.Versions)), listing.Next == "", nil
}

// versions returns the version of each object in dir that comes after dir+after.
func (a *Archive) versions(ctx context.Context, dir, after string) (map[string]string, error) {
	listing, err := a.listPages(ctx, objstore.Query{Dir: dir, After: dir + after, WantsVersions: true})
	return listing.Versions, err
}

// listPages is objstore.ListPages, but has only the names after q.After.
func (a *Archive) listPages(ctx context.Context, q objstore.Query) (objstore.Page, error) {
	prefixed := q
	prefixed.Dir, prefixed.After = a.Prefix+q.Dir, a.Prefix+q.After
	var listing objstore.Page
	err := a.retry(ctx, func() (err error) {
		listing, err = objstore.ListPages(ctx, a.Store, prefixed)
		return err
	})
	if err != nil {
		return objstore.Page{}, fmt.Errorf("list the archive: %w", markUnreadable(err))
	}
	versions := make(map[string]string, len(listing.Versions))
	for fullName, version := range listing.Versions {
		name := strings.TrimPrefix(fullName, a.Prefix)
		if name > q.After {
			versions[name] = version
		}
	}
	return objstore.Page{Versions: versions, Next: listing.Next}, nil
}

// listRange does not list the rest of the directory, which may have a week of segments.
func (a *Archive) listRange(ctx context.Context, r nameRange) (all []string, _ error) {
	after := r.after
	for {
		names, isComplete, err := a.listFirst(ctx, r.dir, after, objstore.BatchMax)
		if err != nil {
			return nil, err
		}
		inRange, _ := slices.BinarySearch(names, r.dir+r.before)
		all = append(all, names[:inRange]...)
		mayContinue := !isComplete && inRange == len(names) && inRange > 0
		if !mayContinue {
			return all, nil
		}
		after = strings.TrimPrefix(names[inRange-1], r.dir)
	}
}

// delete deletes objects in order, with one request for each.
func (a *Archive) delete(ctx context.Context, names ...string) error {
	for _, name := range names {
		if err := a.retry(ctx, func() error { return a.Store.Delete(ctx, a.Prefix+name) }); err != nil {
			return fmt.Errorf("delete %s: %w", name, err)
		}
	}
	return nil
}

// deleteAll deletes objects in any order. If a batch fails, it tries each object, because not every server has batches.
func (a *Archive) deleteAll(ctx context.Context, names []string) error {
	for batch := range slices.Chunk(names, objstore.BatchMax) {
		if len(batch) > 1 && a.deleteBatch(ctx, batch) == nil {
			continue
		}
		if err := a.delete(ctx, batch...); err != nil {
			return err
		}
	}
	return nil
}

func (a *Archive) deleteBatch(ctx context.Context, names []string) error {
	var prefixed []string
	for _, name := range names {
		prefixed = append(prefixed, a.Prefix+name)
	}
	return a.Store.Delete(ctx, prefixed...)
}
