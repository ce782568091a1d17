package instance

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// TestApplicationHeap: the heap and GOMEMLIMIT count only after LimitMemory. It changes the process, so it is not
// parallel.
func TestApplicationHeap(t *testing.T) {
	defer runtime.KeepAlive(make([]byte, 64<<20))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 30))
	runtime.GC()
	if s := start(t, func(c *Config) { c.MemoryBytes = 10e9 }); s.Budget.Limit() != 9e9 {
		t.Errorf("the limit is %d", s.Budget.Limit())
	}
	small := func(c *Config) { c.MemoryBytes = 32 << 20 }
	c := caller{t, start(t, small).conn}
	c.mustCall("Put", `key:"a" value:"`+strings.Repeat("v", 1<<20)+`"`)
	c.mustCall("Range", `key:"a" count_only:true`)

	defer budget.OwnsProcess.Store(false)
	if err := (settings.Settings{}).WithDefaults().LimitMemory(); err != nil {
		t.Fatal(err)
	}
	c = caller{t, start(t, small).conn}
	if got := c.call("Put", `key:"a"`); !strings.Contains(got, "memory is nearly full") {
		t.Errorf("after LimitMemory: %s", got)
	}
}

// TestEmbeddedMemoryIsBounded: an embedded member counts what it holds. Its store may exceed its memory.
func TestEmbeddedMemoryIsBounded(t *testing.T) { simulate(t, testEmbeddedMemoryIsBounded) }

func testEmbeddedMemoryIsBounded(t *testing.T) {
	const limit, valueBytes = 8 << 20, 64 << 10
	s := start(t, func(c *Config) { c.MemoryBytes = limit })
	c := caller{t, s.conn}
	watch, _ := c.watch("a", "")
	for what, add := range map[string]func(){
		"lease":      func() { c.mustCall("LeaseGrant", "TTL:1000") },
		"watcher":    func() { c.create(watch, "b") },
		"connection": func() { caller{t, dial(t, s.address())}.mustCall("Range", `key:"a"`) },
	} {
		time.Sleep(time.Second)
		before := s.Budget.Capacity()
		add()
		time.Sleep(time.Second)
		if s.Budget.Capacity() >= before {
			t.Errorf("a %s is not counted", what)
		}
	}
	put := func(i int) error {
		time.Sleep(100 * time.Millisecond)
		r := &pb.PutRequest{Key: fmt.Append(nil, "k", i), Value: make([]byte, valueBytes)}
		_, err := pb.NewKVClient(s.conn).Put(t.Context(), r)
		return err
	}
	for i := range limit/valueBytes + 1 {
		if err := put(i); err != nil {
			t.Fatalf("with a store of %d bytes: %v", s.Store.Size(), err)
		}
	}
}
