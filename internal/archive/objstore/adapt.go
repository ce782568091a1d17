package objstore

import (
	"context"
	"maps"
	"slices"
)

// ObjectStore is balsa.ObjectStore, which applications implement.
type ObjectStore interface {
	Put(ctx context.Context, name string, data []byte) error
	Get(ctx context.Context, name string) ([]byte, error)
	List(ctx context.Context, prefix, after string) ([]string, error)
	Delete(ctx context.Context, name string) error
}

// Since 0.5.0, an ObjectStore may have these methods too.
type (
	versionLister interface {
		ListVersions(ctx context.Context, prefix, after string) (map[string]string, error)
	}
	idleCloser interface{ CloseIdleArchiveConnections() }
)

// Adapt returns the Store behind an Exported, or else completes an application's store.
func Adapt(objects ObjectStore) Store {
	if exported, ok := objects.(Exported); ok {
		return exported.store
	}
	a := &adapter{objects: objects}
	a.versions, _ = objects.(versionLister)
	a.closer, _ = objects.(idleCloser)
	return a
}

// adapter is the Store of an application's ObjectStore.
type adapter struct {
	objects  ObjectStore
	versions versionLister // may be nil
	closer   idleCloser    // may be nil
}

func (a *adapter) Put(ctx context.Context, name string, data []byte) error {
	return a.objects.Put(ctx, name, data)
}

func (a *adapter) Get(ctx context.Context, name string) (Object, error) {
	data, err := a.objects.Get(ctx, name)
	return Object{Data: data}, err
}

func (a *adapter) Head(ctx context.Context, name string) error {
	_, err := a.objects.Get(ctx, name)
	return err
}

func (*adapter) Peek(context.Context, string) (string, error) { return "", nil }

// List returns the whole listing as one page.
func (a *adapter) List(ctx context.Context, q Query) (Page, error) {
	if q.WantsVersions && a.versions != nil {
		versions, err := a.versions.ListVersions(ctx, q.Dir, q.After)
		return Page{Versions: versions}, err
	}
	names, err := a.objects.List(ctx, q.Dir, q.After)
	page := Page{Versions: make(map[string]string, len(names))}
	for _, name := range names {
		page.Versions[name] = ""
	}
	return page, err
}

func (a *adapter) Delete(ctx context.Context, names ...string) error {
	for _, name := range names {
		if err := a.objects.Delete(ctx, name); err != nil {
			return err
		}
		MeterOf(ctx).Step() // or a large batch would be hedged, and time out
	}
	return nil
}

func (a *adapter) CloseIdle() {
	if a.closer != nil {
		a.closer.CloseIdleArchiveConnections()
	}
}

func (*adapter) Pace() Pace { return BilledPace() }

// Exported is a Store in the form of an ObjectStore, for the field balsa.Archive.Store. Adapt returns that Store.
type Exported struct{ store Store }

// Export returns a store as an ObjectStore.
func Export(s Store) Exported { return Exported{s} }

// Put implements ObjectStore.
func (e Exported) Put(ctx context.Context, name string, data []byte) error {
	return e.store.Put(ctx, name, data)
}

// Get implements ObjectStore.
func (e Exported) Get(ctx context.Context, name string) ([]byte, error) {
	object, err := e.store.Get(ctx, name)
	return object.Data, err
}

// List implements ObjectStore. The names are sorted.
func (e Exported) List(ctx context.Context, prefix, after string) ([]string, error) {
	listing, err := ListPages(ctx, e.store, Query{Dir: prefix, After: after})
	return slices.Sorted(maps.Keys(listing.Versions)), err
}

// Delete implements ObjectStore.
func (e Exported) Delete(ctx context.Context, name string) error { return e.store.Delete(ctx, name) }
