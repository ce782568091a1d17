package api_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// bucket is an ObjectStore in memory.
type bucket struct {
	objects               sync.Map
	listings              atomic.Int64
	down, hung            atomic.Bool
	denyDeletes, denyFull atomic.Bool // denyFull rejects the parts of full backups
}

var errBucketDown = errors.New("connection refused")

func (b *bucket) request(ctx context.Context) error {
	if b.hung.Load() {
		<-ctx.Done()
	}
	if b.down.Load() {
		return errBucketDown
	}
	return ctx.Err()
}

func (b *bucket) Put(ctx context.Context, name string, data []byte) error {
	err := b.request(ctx)
	if b.denyFull.Load() && strings.HasPrefix(name, "data/") {
		return fs.ErrPermission
	}
	if err == nil {
		b.objects.Store(name, bytes.Clone(data))
	}
	return err
}

func (b *bucket) Get(ctx context.Context, name string) ([]byte, error) {
	if data, ok := b.objects.Load(name); ok {
		return data.([]byte), b.request(ctx)
	}
	return nil, fs.ErrNotExist
}

func (b *bucket) List(ctx context.Context, prefix, _ string) ([]string, error) {
	b.listings.Add(1)
	return b.names(prefix), b.request(ctx)
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	if b.denyDeletes.Load() {
		return fs.ErrPermission
	}
	b.objects.Delete(name)
	return b.request(ctx)
}

// backups returns the names of all objects but the ownership records.
func (b *bucket) backups() []string {
	return slices.Concat(b.names("full/"), b.names("data/"), b.names("log/"))
}

func (b *bucket) names(prefix string) (names []string) {
	for name := range b.objects.Range {
		if strings.HasPrefix(name.(string), prefix) {
			names = append(names, name.(string))
		}
	}
	slices.Sort(names)
	return names
}
