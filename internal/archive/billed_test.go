package archive

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
)

// bill counts requests as S3 does.
type bill struct {
	requests, costly   int // the latter are listings and uploads
	downloaded, listed int // bytes, names
}

// fault returns the error of a request, or nil. ErrStalled makes it hang.
type fault func(user int, method, name string) error

// billedStore is a bucket in memory.
type billedStore struct {
	mu      sync.Mutex
	names   []string // sorted
	objects map[string]Versioned
	fault   fault
	puts    int
	bill
}

func newBilledStore() *billedStore { return &billedStore{objects: map[string]Versioned{}} }

func (s *billedStore) setFault(f fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

func (s *billedStore) takeBill() (b bill) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, s.bill = s.bill, bill{}
	return b
}

func (s *billedStore) with(prefix string) []string {
	names, _ := account{s, operator}.List(context.Background(), prefix, "")
	return names
}

// account is a user's access to a billedStore.
type account struct {
	*billedStore
	user int
}

func (a account) ArchiveSettings() Settings                    { return Settings{URL: "memory", Bucket: a} }
func (account) CompressZstd(dst, src []byte) []byte            { return append(dst, src...) }
func (account) DecompressZstd(dst, src []byte) ([]byte, error) { return append(dst, src...), nil }

func (a account) request(ctx context.Context, method, name string, effect func()) (err error) {
	MeterOf(ctx)
	a.mu.Lock()
	if a.requests++; method == "LIST" || method == "PUT" {
		a.costly++
	}
	if _, exists := a.objects[name]; !exists && (method == "GET" || method == "HEAD") {
		err = fs.ErrNotExist
	}
	if a.fault != nil {
		err = cmp.Or(a.fault(a.user, method, name), err)
	}
	if err == nil {
		effect()
	}
	a.mu.Unlock()
	if err == ErrStalled {
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}

func (a account) Put(ctx context.Context, name string, data []byte) error {
	return a.request(ctx, "PUT", name, func() {
		if i, exists := slices.BinarySearch(a.names, name); !exists {
			a.names = slices.Insert(a.names, i, name)
		}
		a.puts++
		a.objects[name] = Versioned{slices.Clone(data), fmt.Sprint(a.puts)}
	})
}

func (a account) Get(ctx context.Context, name string) ([]byte, error) {
	o, err := a.GetVersion(ctx, name)
	return o.Data, err
}

func (a account) GetVersion(ctx context.Context, name string) (o Versioned, err error) {
	err = a.request(ctx, "GET", name, func() { o = a.objects[name]; a.downloaded += len(o.Data) })
	return o, err
}

func (a account) Head(ctx context.Context, name string) error {
	return a.request(ctx, "HEAD", name, func() {})
}

func (a account) Peek(ctx context.Context, name string) (version string, err error) {
	err = a.request(ctx, "GET", name, func() { version = a.objects[name].Version; a.downloaded++ })
	return version, err
}

func (a account) List(ctx context.Context, prefix, after string) ([]string, error) {
	return a.ListFirst(ctx, prefix, after, 1<<30)
}

func (a account) ListFirst(ctx context.Context, prefix, after string, n int) (names []string, err error) {
	err = a.request(ctx, "LIST", prefix, func() {
		i, _ := slices.BinarySearch(a.names, max(prefix, after+"\x00"))
		for ; i < len(a.names) && len(names) < n && strings.HasPrefix(a.names[i], prefix); i++ {
			names = append(names, a.names[i])
		}
		a.listed += len(names)
	})
	return names, err
}

func (a account) ListPage(ctx context.Context, prefix, after, cursor string) (Page, error) {
	names, err := a.ListFirst(ctx, prefix, max(after, cursor), pageNames)
	a.mu.Lock()
	defer a.mu.Unlock()
	page := Page{Versions: map[string]string{}}
	for _, name := range names {
		page.Versions[name] = a.objects[name].Version
	}
	if len(names) == pageNames {
		page.Next = names[pageNames-1]
	}
	return page, err
}

func (a account) Delete(ctx context.Context, name string) error {
	return a.DeleteAll(ctx, []string{name})
}

func (a account) DeleteAll(ctx context.Context, names []string) error {
	return a.request(ctx, "DELETE", names[0], func() {
		for _, name := range names {
			delete(a.objects, name)
		}
		from, _ := slices.BinarySearch(a.names, names[0])
		to, _ := slices.BinarySearch(a.names, names[len(names)-1]+"\x00")
		left := slices.DeleteFunc(a.names[from:to], func(name string) bool { return a.objects[name].Data == nil })
		a.names = slices.Delete(a.names, from+len(left), to)
	})
}
