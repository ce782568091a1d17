package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Bucket has requests that cost less than those of a Store. The functions in this file also work without one.
type Bucket interface {
	// Head fails like Get if there is no such object, but transfers no body.
	Head(ctx context.Context, name string) error
	// GetVersion is Get, with the version that a listing would show.
	GetVersion(ctx context.Context, name string) (Versioned, error)
	// Peek reads one byte, and so fails for an object in cold storage, unlike Head. It returns no version if the server
	// has none, or would send the whole object.
	Peek(ctx context.Context, name string) (version string, _ error)
	// ListFirst is List, but may stop after the first n names.
	ListFirst(ctx context.Context, prefix, after string, n int) ([]string, error)
	// DeleteAll deletes up to pageNames objects. Not every server supports that.
	DeleteAll(ctx context.Context, names []string) error
}

// Versioned is the data and the version of an object.
type Versioned struct {
	Data    []byte
	Version string
}

// pageNames is S3's limit for a page of a listing, and for a deletion.
const pageNames = 1000

// exists must be used only for small objects.
func (a *Archive) exists(ctx context.Context, name string) (_ bool, err error) {
	if a.Bucket != nil {
		err = a.impatient().Bucket.Head(ctx, a.Prefix+name)
	} else {
		_, err = a.Store.Get(ctx, a.Prefix+name)
	}
	if isMissing(err) {
		return false, nil
	}
	return err == nil, err
}

func (a *Archive) getVersion(ctx context.Context, name string) (Versioned, error) {
	if a.Bucket != nil {
		return a.Bucket.GetVersion(ctx, a.Prefix+name)
	}
	data, err := a.Store.Get(ctx, a.Prefix+name)
	return Versioned{Data: data}, err
}

func (a *Archive) peek(ctx context.Context, name string) (version string, _ error) {
	if a.Bucket == nil {
		return "", nil
	}
	return a.impatient().Bucket.Peek(ctx, a.Prefix+name)
}

// listFirst is list, but may stop after n names.
func (a *Archive) listFirst(ctx context.Context, dir, after string, n int) ([]string, error) {
	if a.Bucket == nil {
		return a.list(ctx, dir, after)
	}
	names, err := a.Bucket.ListFirst(ctx, a.Prefix+dir, a.Prefix+dir+after, n)
	if err != nil {
		return nil, fmt.Errorf("list the archive: %w", markUnreadable(err))
	}
	return a.sortedAfter(names, dir+after), nil
}

// listRange does not list the rest of the directory, which may have a week of segments.
func (a *Archive) listRange(ctx context.Context, r nameRange) (all []string, _ error) {
	for after := r.after; ; {
		names, err := a.listFirst(ctx, r.dir, after, pageNames)
		n, _ := slices.BinarySearch(names, r.dir+r.before)
		if all = append(all, names[:n]...); err != nil || n < max(len(names), pageNames) {
			return all, err
		}
		after = strings.TrimPrefix(names[n-1], r.dir)
	}
}

// deleteAll deletes objects in any order.
func (a *Archive) deleteAll(ctx context.Context, names []string) error {
	for batch := range slices.Chunk(names, pageNames) {
		if a.deleteBatch(ctx, batch) == nil {
			continue
		}
		if err := a.delete(ctx, batch...); err != nil {
			return err
		}
	}
	return nil
}

func (a *Archive) deleteBatch(ctx context.Context, names []string) error {
	if a.Bucket == nil || len(names) == 1 {
		return errors.ErrUnsupported
	}
	var prefixed []string
	for _, name := range names {
		prefixed = append(prefixed, a.Prefix+name)
	}
	return a.Bucket.DeleteAll(ctx, prefixed)
}
