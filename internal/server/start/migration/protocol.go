package migration

import (
	"bufio"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
)

// Swapped members talk at their peer URLs, with the TLS of Balsa's transport. A connection carries the magic, one
// request and one status, in gob. After opEntries, batches follow.

const (
	magic           = "BALSAMG1"
	requestBytesMax = 4 << 10 // the connection of a longer request is closed
	callTimeout     = 2 * time.Second
	// batchTimeout bounds the wait for a batch. Before the first, the sender reads its WAL.
	batchTimeout = time.Minute
	batchBytes   = 1 << 20
	// A call fails if its status or a batch is larger.
	statusBytesMax = 16 << 20
	batchBytesMax  = 2*batchBytes + etcddata.RecordBytesMax
)

type operation int

const (
	opStatus  operation = iota + 1
	opPromise           // also fences the member
	opAccept
	opEntries
)

type request struct {
	Op                operation
	Cluster, From, To uint64
	Ballot            ballot
	After             uint64 // for opEntries
	PeerURL           string // From's URL, for a member whose log ends before From was added
}

// status is what a swapped member reports. Log and DB do not change while it runs.
type status struct {
	Log      etcddata.Log
	DB       etcddata.Summary
	Vote     vote
	Prepared bool // it has loaded its db, and can become the initial member without delay
}

// batch is a part of the response to opEntries.
type batch struct {
	Entries []etcddata.Entry
	Last    bool
	Failure string
}

// errCannotCatchUp is wrapped by the error of a member that cannot reach the best log from its own db.
var errCannotCatchUp = errors.New("cannot catch up")

// serve serves another swapped member. It closes any other connection, such as etcd's.
func (m *member) serve(ctx context.Context, conn net.Conn) error {
	in := bufio.NewReader(conn)
	if b, _ := in.Peek(len(magic)); string(b) != magic {
		return serveQuery(in, conn)
	}
	r, err := readRequest(in)
	if err != nil || r.Cluster != m.log.Cluster || r.To != m.log.Member {
		return err
	}
	m.onRequest(ctx, r)
	s, err := m.handle(r)
	if err != nil {
		return err
	}
	conn.SetDeadline(time.Now().Add(m.RTT().Timeout(callTimeout, rtt.Query)))
	out := gob.NewEncoder(conn)
	if err := out.Encode(s); err != nil || r.Op != opEntries {
		return err
	}
	return m.sendEntries(r.After, func(b batch) error {
		conn.SetDeadline(time.Now().Add(batchTimeout))
		return out.Encode(b)
	})
}

func readRequest(from io.Reader) (r request, err error) {
	in := bufio.NewReader(io.LimitReader(from, requestBytesMax))
	if b, err := in.Peek(len(magic)); err != nil || string(b) != magic {
		return r, errors.New("it is not a swapped member")
	}
	in.Discard(len(magic))
	return r, gob.NewDecoder(in).Decode(&r)
}

func (m *member) sendEntries(after uint64, send func(batch) error) error {
	var b batch
	size := 0
	err := m.etcd.Entries(after, func(e etcddata.Entry) error {
		b.Entries = append(b.Entries, e)
		size += len(e.Data) + 32
		if size < batchBytes {
			return nil
		}
		full := b
		b, size = batch{}, 0
		return send(full)
	})
	b.Last = true
	if err != nil {
		b.Failure = err.Error()
	}
	return send(b)
}

// call sends a request to the member at an address. If the request is opEntries, visit gets the entries.
func (m *member) call(ctx context.Context, at string, r request, visit func(etcddata.Entry) error) (status, error) {
	r.Cluster, r.From = m.log.Cluster, m.log.Member
	for _, o := range m.log.Members {
		if o.ID == r.From && len(o.PeerURLs) > 0 {
			r.PeerURL = o.PeerURLs[0]
		}
	}
	dialing, cancel := context.WithTimeout(ctx, m.RTT().Timeout(callTimeout, rtt.Query))
	defer cancel()
	conn, err := m.PeerDialer(m.RTT()).Connect(dialing, at)
	if err != nil {
		return status{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	conn.SetDeadline(time.Now().Add(m.RTT().Timeout(callTimeout, rtt.Query)))
	out := bufio.NewWriter(conn)
	out.WriteString(magic)
	if err := errors.Join(gob.NewEncoder(out).Encode(r), out.Flush()); err != nil {
		return status{}, err
	}
	var s status
	limit := &io.LimitedReader{R: conn, N: statusBytesMax}
	in := gob.NewDecoder(limit)
	if err := in.Decode(&s); err != nil || s.Log.Cluster != r.Cluster || s.Log.Member != r.To {
		return status{}, errors.New("it runs etcd, or belongs to another cluster")
	}
	if r.Op == opEntries {
		err = receiveEntries(conn, limit, in, visit)
	}
	return s, err
}

func receiveEntries(conn net.Conn, limit *io.LimitedReader, in *gob.Decoder, visit func(etcddata.Entry) error) error {
	for {
		var b batch
		limit.N = batchBytesMax
		conn.SetDeadline(time.Now().Add(batchTimeout))
		if err := in.Decode(&b); err != nil {
			return err
		}
		if b.Failure != "" {
			return fmt.Errorf("%w: %s", errCannotCatchUp, b.Failure)
		}
		for _, e := range b.Entries {
			if err := visit(e); err != nil {
				return err
			}
		}
		if b.Last {
			return nil
		}
	}
}

// serveQuery says that this server waits. A member's hello gets no response, as from a server that is starting.
func serveQuery(in io.Reader, out io.Writer) error {
	h, err := wire.ReadHello(in)
	if err != nil || !h.Question() {
		return err
	}
	if a, responds := peerquery.ServeWaiting(lineage.Description{Phase: lineage.PhaseWaiting}, h.Address); responds {
		_, err = out.Write(wire.AppendHelloReply(nil, a))
	}
	return err
}
