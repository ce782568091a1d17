package server_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testserver"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// stored is a cluster of three whose data directories a release has written. Each directory is named after its member.
type stored struct {
	t       *testing.T
	dir     string
	members []settings.Member
	pprof   bool
	metrics []string
	servers []*instance.Server
	conns   []*grpc.ClientConn
}

// newStored returns the cluster in dir, at addresses of this process.
func newStored(t *testing.T, dir string) *stored {
	c := &stored{t: t, dir: dir}
	for i, name := range []string{"a", "b", "c"} {
		urls := []string{"http://" + loopback.Address(t)}
		c.members = append(c.members, settings.Member{ID: uint64(0xa1 + i), Name: name, PeerURLs: urls})
	}
	c.members[1].PeerURLs = append(c.members[1].PeerURLs, invalidURL(12))
	t.Cleanup(c.close)
	return c
}

// invalidURL returns a URL with an invalid port. The stored addresses must not lead to any server on this host.
func invalidURL(n int) string { return fmt.Sprintf("http://127.0.0.1:%d", 70_000+n) }

// config returns the settings of the member with this name, without its id and its cluster.
func (c *stored) config(name string) testserver.Config {
	return testserver.Config{
		Settings: settings.Settings{
			Name: name, Dir: filepath.Join(c.dir, name),
			ListenClients: []string{"127.0.0.1:0"}, AdvertiseClientURLs: []string{invalidURL(int(name[0]))},
			HeartbeatInterval: 50 * time.Millisecond, ElectionTimeout: time.Second,
			Pprof: c.pprof, ListenHTTP: c.metrics,
		},
		Deps: settings.Deps{Logger: slog.New(slog.DiscardHandler)},
	}
}

func (c *stored) clusterID() uint64 {
	var ids []uint64
	for _, m := range c.members {
		ids = append(ids, m.ID)
	}
	return etcdapi.ClusterID(ids)
}

// open starts the members, and waits until each is ready.
func (c *stored) open() {
	c.t.Helper()
	for _, m := range c.members {
		config := c.config(m.Name)
		config.ID, config.ClusterID, config.Members, config.Moved = m.ID, c.clusterID(), c.members, true
		c.start(config)
	}
	c.awaitReady()
}

func (c *stored) start(config testserver.Config) {
	c.t.Helper()
	options := disk.Options{Dir: filepath.Join(config.Dir, "store"), CacheBytes: 1 << 20, MemtableBytes: 1 << 20}
	options.Logger = config.Logger
	config.StoreCacheBytes = 16 << 10 // so that most keys are read from the disk
	config.OpenStore = func() (kv.Disk, error) { return disk.Open(options) }
	s, err := testserver.Open(c.t.Context(), config)
	if err != nil {
		c.t.Fatalf("%s: %v", config.Name, err)
	}
	conn, err := grpc.NewClient("passthrough:///"+s.Addrs()[0].String(),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		c.t.Fatal(err)
	}
	c.servers, c.conns = append(c.servers, s), append(c.conns, conn)
}

func (c *stored) awaitReady() {
	c.t.Helper()
	for i, s := range c.servers {
		select {
		case <-s.Ready():
		case <-s.Done():
			c.t.Fatalf("member %d has stopped: %v", i, s.Err())
		case <-time.After(storedTimeout):
			c.t.Fatalf("member %d is not ready: %+v", i, s.Status())
		}
	}
}

const storedTimeout = 30 * time.Second

func (c *stored) close() {
	var all sync.WaitGroup
	for i, s := range c.servers {
		c.conns[i].Close()
		all.Go(func() {
			if err := s.Close(); err != nil {
				c.t.Errorf("close member %d: %v", i, err)
			}
		})
	}
	all.Wait()
	c.servers, c.conns = nil, nil
}

// call makes a call at a member, which must succeed.
func call[Q, A any](c *stored, method func(context.Context, Q, ...grpc.CallOption) (A, error), request Q) A {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), storedTimeout)
	defer cancel()
	resp, err := method(ctx, request)
	if err != nil {
		c.t.Fatalf("%T %v: %v", request, request, err)
	}
	return resp
}

// content returns everything that clients can read at a member: the members, and all keys at each revision since
// the last compaction.
func (c *stored) content(member int) string {
	c.t.Helper()
	var out bytes.Buffer
	for _, m := range call(c, pb.NewClusterClient(c.conns[member]).MemberList,
		&pb.MemberListRequest{Linearizable: true}).Members {
		fmt.Fprintf(&out, "member %x %q learner=%v clients=%v\n", m.ID, m.Name, m.IsLearner, m.ClientURLs)
		if !slices.ContainsFunc(c.members, func(moved settings.Member) bool { return moved.ID == m.ID }) {
			fmt.Fprintf(&out, "  reached at %v\n", m.PeerURLs)
		}
	}
	kv := pb.NewKVClient(c.conns[member])
	all := pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	last := call(c, kv.Range, &all).Header.Revision
	first := c.compacted(member, last)
	for revision := first; revision <= last; revision++ {
		fmt.Fprintf(&out, "revision %d\n", revision)
		old := &pb.RangeRequest{Key: all.Key, RangeEnd: all.RangeEnd, Revision: revision, Serializable: true}
		for _, kv := range call(c, kv.Range, old).Kvs {
			fmt.Fprintf(&out, "  %s=%q created %d modified %d version %d\n",
				kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version)
		}
	}
	return out.String()
}

// compacted returns the oldest revision that can be read.
func (c *stored) compacted(member int, last int64) int64 {
	c.t.Helper()
	for revision := int64(1); revision < last; revision++ {
		_, err := pb.NewKVClient(c.conns[member]).Range(c.t.Context(),
			&pb.RangeRequest{Key: []byte("k"), Revision: revision, Serializable: true})
		if err == nil {
			return revision
		}
		if !strings.Contains(err.Error(), "compacted") {
			c.t.Fatalf("read revision %d: %v", revision, err)
		}
	}
	return last
}

// expect compares what each member has with want.
func (c *stored) expect(want string) {
	c.t.Helper()
	for i, m := range c.members {
		if got := c.content(i); got != want {
			c.t.Errorf("member %s has\n%s\nwant\n%s", m.Name, got, want)
		}
	}
}

// TestReleasedDataDirs: the members read everything that members of each release have stored, in a snapshot and in the
// log after it. They accept new writes, and keep them across a restart.
func TestReleasedDataDirs(t *testing.T) {
	long.Sweep(t)
	if released.Recording() != "" {
		recordDataDirs(t)
		return
	}
	t.Parallel()
	for _, release := range released.All(t) {
		t.Run(release.Name, func(t *testing.T) {
			t.Parallel()
			c := newStored(t, release.Folder(t, "server"))
			c.open()
			want := release.Text(t, "server.txt")
			c.expect(want)
			put := call(c, pb.NewKVClient(c.conns[0]).Put, &pb.PutRequest{Key: []byte("since"), Value: []byte("new")})
			call(c, pb.NewKVClient(c.conns[1]).DeleteRange, &pb.DeleteRangeRequest{Key: []byte("since")})
			now := c.content(2)
			written := fmt.Sprintf("  since=\"new\" created %d modified %[1]d version 1\n", put.Header.Revision)
			if !strings.HasPrefix(now, want) || strings.Count(now, written) != 1 {
				t.Errorf("after a write and a delete there is\n%s", now)
			}
			c.close()
			c.open()
			c.expect(now)
		})
	}
}
