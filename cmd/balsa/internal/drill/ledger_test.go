package drill

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// Each write creates a key of its own, and replaces the value of headKey with its number. The previous value names the
// write before it. So the acknowledged writes form a tree, and the keys of any copy of the data must be one path in it.
const (
	writePrefix, writeEnd = "w/", "w0"
	headKey               = "head"
)

func keyOf(id int) []byte { return fmt.Appendf(nil, "%s%d", writePrefix, id) }

// valueOf returns short and long values, which the store keeps in different files.
func valueOf(id int) []byte {
	value := make([]byte, 10+id%2*290)
	rand.NewChaCha8([32]byte{byte(id), byte(id >> 8)}).Read(value)
	return value
}

// write is an acknowledged write.
type write struct {
	id, parent     int // the first write's parent is zero
	host           *host
	sent, at       time.Time
	revision       int64
	cluster        uint64
	era            int  // the ledger's era when it was sent
	extendsTip     bool // the cluster had the ledger's tip
	missesArchived bool // the cluster was missing the last write that the archive must have
	lost           bool // the operator has destroyed its last copy

	change  change // empty for a write of a key
	subject int    // the number of the user or the lease
}

func (w *write) String() string {
	if isChange(w) {
		return fmt.Sprintf("%s after %s", w.change, keyOf(-w.id))
	}
	return string(keyOf(w.id))
}

// contents are the writes in a copy of the data, each with its create revision.
type contents map[int]int64

// add ignores a write that has another value, so it counts as lost.
func (c contents) add(key, value []byte, revision int64) {
	id, err := strconv.Atoi(strings.TrimPrefix(string(key), writePrefix))
	must(err)
	if bytes.Equal(value, valueOf(id)) || id <= originWrites && string(value) == originValue {
		c[id] = revision
	}
}

// missing returns the writes that are not in c.
func (c contents) missing(writes []*write) []*write {
	return filter(writes, func(w *write) bool { return c[w.id] == 0 })
}

// among returns the writes that are in c.
func (c contents) among(writes []*write) []*write {
	return filter(writes, func(w *write) bool { return c[w.id] != 0 })
}

// ledger is the model of the data.
type ledger struct {
	last, gapsUpTo int
	writes         []*write // all that were acknowledged
	required       []*write // those that production must have
	tip            *write   // the last of those
	claimed        []*write // those that the archive must have
	// era counts the operator's choices of a history. While one is in progress, there is no tip.
	era        int
	isFromEtcd bool // production continues etcd's history
	acks       chan *write
	pace       time.Duration // interval between the writes of each host's client
}

func describe(writes []*write) string {
	first, last := writes[0], writes[len(writes)-1]
	return fmt.Sprintf("%d acknowledged writes, from %s (revision %d, by %s at %s) to %s", len(writes), first,
		first.revision, first.host, clock(first.at), last)
}

// client is the connection to one host. Clients do not know which servers belong to production.
type client struct {
	conn  *grpc.ClientConn
	to    *process
	busy  chan struct{}
	dueAt time.Time
}

// connect returns nil if the server does not accept clients.
func (d *drill) connect(h *host) pb.KVClient {
	c := &h.client
	if c.conn != nil && (c.to != h.server || c.conn.GetState() != connectivity.Ready) {
		c.conn.Close()
		c.conn = nil
	}
	if c.conn == nil && isRunning(h) {
		c.to = h.server
		c.conn, _ = d.dialFrom(d.laptop, h)
	}
	if c.conn == nil {
		return nil
	}
	return pb.NewKVClient(c.conn)
}

func (d *drill) dialFrom(from, to *host) (*grpc.ClientConn, error) {
	env := platform.Env{Network: d.network.Host(from.ip)}
	dialer := dial.Dialer{Timeout: tick, TLS: d.pki.clientConfig, Env: env}
	return dialer.Endpoint(context.Background(), strings.TrimPrefix(to.clientURL(), "http://"))
}

// hasStarted reports whether a server runs its member, with or without a leader. A waiting one has no health service.
func (d *drill) hasStarted(h *host) bool {
	conn, err := d.dialFrom(h, h) // it may be partitioned
	if err != nil {
		return false
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, err = grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
	return err == nil
}

func (d *drill) recordAcks() {
	for len(d.acks) > 0 {
		d.record(<-d.acks)
	}
}

// load sends a host's next write if that is due.
func (d *drill) load(h *host) {
	c := &h.client
	if c.busy == nil {
		c.busy = make(chan struct{}, 1)
	}
	if d.pace == 0 || len(c.busy) > 0 || time.Now().Before(c.dueAt) {
		return
	}
	c.dueAt = time.Now().Add(d.pace/2 + rand.N(d.pace))
	if kv := d.connect(h); kv != nil {
		c.busy <- struct{}{}
		send := d.newWrite(h, kv)
		go func() {
			if w := send(); w != nil {
				d.acks <- w
			}
			<-c.busy
		}()
	}
}

// newWrite returns a function that sends a write, and returns it if it is acknowledged.
func (d *drill) newWrite(h *host, kv pb.KVClient) (send func() *write) {
	d.last++
	w, tip := &write{id: d.last, host: h, sent: time.Now(), era: d.era}, 0
	if d.tip != nil {
		tip = d.tip.id
	}
	put := func(key, value []byte) *pb.RequestOp {
		request := &pb.PutRequest{Key: key, Value: value, PrevKv: true}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: request}}
	}
	ops := []*pb.RequestOp{put([]byte(headKey), fmt.Append(nil, w.id)), put(keyOf(w.id), valueOf(w.id))}
	if claimed := filter(d.claimed, isKey); len(claimed) > 0 {
		request := &pb.RangeRequest{Key: keyOf(claimed[len(claimed)-1].id), CountOnly: true}
		ops = append(ops, &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: request}})
	}
	hasTip := &pb.Compare{Key: keyOf(tip), Result: pb.Compare_GREATER, Target: pb.Compare_VERSION}
	return func() *write {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		r, err := kv.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{hasTip}, Success: ops, Failure: ops})
		if err != nil {
			return nil
		}
		w.parent, _ = strconv.Atoi(string(r.Responses[0].GetResponsePut().GetPrevKv().GetValue())) // or none
		w.at, w.revision, w.cluster, w.extendsTip = time.Now(), r.Header.Revision, r.Header.ClusterId, r.Succeeded
		w.missesArchived = len(r.Responses) > 2 && r.Responses[2].GetResponseRange().Count == 0
		return w
	}
}

func (d *drill) record(w *write) {
	d.writes, w.lost = append(d.writes, w), w.host.client.to == w.host.wipedUnder
	switch {
	case w.host.isTest || w.era != d.era || d.tip == nil:
	case w.extendsTip:
		if d.required = append(d.required, w); w.revision > d.tip.revision {
			d.tip = w
		}
	case w.host.outdated:
	case w.missesArchived && len(d.promisedByAutoRestore()) > 0:
		d.fail(nothingLost, "%s acknowledges %s without the writes that the archive has", w.host, keyOf(w.id))
	case !d.mayFork():
		d.fail(nothingLost, "%s acknowledges %s at revision %d, but lacks %s, which %s has acknowledged at revision %d",
			w.host, keyOf(w.id), w.revision, keyOf(d.tip.id), d.tip.host, d.tip.revision)
	}
}

// write returns nil unless the host acknowledges a write.
func (d *drill) write(h *host) (w *write) {
	if kv := d.connect(h); kv != nil {
		if w = d.newWrite(h, kv)(); w != nil {
			d.record(w)
		}
	}
	return w
}

// read returns nil if the host does not serve the request.
func (d *drill) read(h *host, serializable bool) contents {
	kv := d.connect(h)
	if kv == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	r, err := kv.Range(ctx, &pb.RangeRequest{
		Key: []byte(writePrefix), RangeEnd: []byte(writeEnd), Serializable: serializable,
	})
	if err != nil {
		return nil
	}
	c := contents{}
	for _, pair := range r.Kvs {
		c.add(pair.Key, pair.Value, pair.CreateRevision)
	}
	if !d.readChanges(h, c) && !serializable {
		return nil
	}
	d.checkOneHistory(h.name, c, h.isTest)
	return c
}

// checkOneHistory fails unless the contents are one path in the tree of writes.
func (d *drill) checkOneHistory(whose string, c contents, isTest bool) {
	ids := slices.SortedFunc(maps.Keys(c), func(a, b int) int { return cmp.Compare(c[a], c[b]) })
	ids = filter(ids, func(id int) bool { return id > 0 })
	before := map[int]int{}
	for i := 1; i < len(ids); i++ {
		before[ids[i]] = ids[i-1]
	}
	for _, w := range d.writes {
		switch {
		case c[w.id] == 0:
		case w.host.isTest && !isTest:
			d.fail(noExchange, "%s has %s, which the test cluster on %s has acknowledged", whose, keyOf(w.id), w.host)
		case w.parent > d.gapsUpTo && before[w.id] != w.parent:
			d.fail(noExchange, "%s has %s after %s, but %s has acknowledged it after %s", whose, keyOf(w.id),
				keyOf(before[w.id]), w.host, keyOf(w.parent))
		}
	}
}

// allowGaps is for a salvage, whose result may be a state that never existed.
func (l *ledger) allowGaps() { l.gapsUpTo = l.last }

// abandon is called when the operator starts to replace production's history.
func (l *ledger) abandon() { l.era, l.tip, l.isFromEtcd = l.era+1, nil, false }

// adopt makes the history of a host production's. It must have the promised writes.
func (d *drill) adopt(h *host, promised []*write, by string) {
	d.abandon()
	var first *write
	var has contents
	if !d.await(2*time.Minute, func() bool {
		if first = d.write(h); first != nil {
			has = d.read(h, false)
		}
		return has != nil
	}) {
		d.fail(adviceWorks, "%s does not serve after %s", h, by)
	}
	if missing := has.missing(promised); len(missing) > 0 {
		d.fail(nothingLost, "after %s, %s lacks %s", by, h, describe(missing))
	}
	if len(has.missing(d.claimed)) > 0 {
		d.claimed = nil
	}
	d.era++
	d.tip, d.required = first, has.among(d.writes)
}
