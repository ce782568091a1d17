package library

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"

	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// The floor is a baseline: the work that no system can avoid, which is three disks and the sockets between them,
// without a protocol. The leader batches the waiting commands, and sends the batch to both followers while it writes it
// to its own disk. It responds once its disk and one follower have synced the batch. There are no elections, terms,
// checks or recovery, and there is no state machine.

const (
	floorFileBytes = 64 << 20 // zero-filled in advance, then overwritten repeatedly
	floorBatchMax  = 4096     // commands
)

// floorCall is a caller's command, or a batch forwarded by a follower.
type floorCall struct {
	data []byte
	done chan error
}

// floorDisk is one member's log.
type floorDisk struct {
	file *os.File
	at   int64
}

func openFloorDisk(path string) (*floorDisk, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	zeros := make([]byte, 1<<20)
	for range floorFileBytes / len(zeros) {
		if _, err := f.Write(zeros); err != nil {
			return nil, err
		}
	}
	return &floorDisk{file: f}, f.Sync()
}

func (d *floorDisk) append(b []byte) error {
	if d.at+int64(len(b)) > floorFileBytes {
		d.at = 0
	}
	if _, err := d.file.WriteAt(b, d.at); err != nil {
		return err
	}
	d.at += int64(len(b))
	return load.DataSync(d.file)
}

// floorCluster owns everything that must be closed.
type floorCluster struct {
	writes, forwards chan floorCall
	reads            *floorReads
	listeners        []net.Listener
	mu               sync.Mutex
	conns            []net.Conn // guarded by mu
	disks            []*floorDisk
	serving, loops   sync.WaitGroup
}

func startFloor(dir string) (*group, error) {
	c := &floorCluster{writes: make(chan floorCall, floorBatchMax), forwards: make(chan floorCall, floorBatchMax),
		reads: newFloorReads()}
	if err := c.start(dir); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return &group{
		write:         func(_ context.Context, b []byte) error { return callFloor(c.writes, b) },
		followerWrite: func(_ context.Context, b []byte) error { return callFloor(c.forwards, b) },
		read:          func(context.Context) error { return c.reads.wait() },
		close:         c.close,
	}, nil
}

func callFloor(queue chan floorCall, b []byte) error {
	call := floorCall{b, make(chan error, 1)}
	queue <- call
	return <-call.done
}

func (c *floorCluster) start(dir string) error {
	for i := range 3 {
		d, err := openFloorDisk(filepath.Join(dir, fmt.Sprint(i)))
		if err != nil {
			return err
		}
		c.disks = append(c.disks, d)
	}
	var writePeers, readPeers []*floorPeer
	for _, d := range c.disks[1:] {
		address, err := c.listen(func(b []byte) error {
			if len(b) == 0 {
				return nil // this connection is for reads
			}
			return d.append(b)
		})
		if err != nil {
			return err
		}
		for _, peers := range []*[]*floorPeer{&writePeers, &readPeers} {
			p, err := c.dial(address)
			if err != nil {
				return err
			}
			*peers = append(*peers, p)
		}
	}
	// A follower forwards commands to the leader, which queues them like its own.
	address, err := c.listen(func(b []byte) error { return callFloor(c.writes, b) })
	if err != nil {
		return err
	}
	toLeader, err := c.dial(address)
	if err != nil {
		return err
	}
	writes, reads := newFloorLink(c.disks[0], writePeers), newFloorLink(nil, readPeers)
	forwards := newFloorLink(nil, []*floorPeer{toLeader})
	c.loops.Go(func() { writes.writeLoop(c.writes) })
	c.loops.Go(func() { c.reads.loop(reads) })
	c.loops.Go(func() { forwards.writeLoop(c.forwards) })
	return nil
}

func (c *floorCluster) close() error {
	for _, l := range c.listeners {
		l.Close()
	}
	c.mu.Lock()
	for _, conn := range c.conns {
		conn.Close()
	}
	c.mu.Unlock()
	c.serving.Wait() // a follower may still be writing a batch that was acknowledged without it
	close(c.forwards)
	close(c.reads.wanted)
	close(c.writes)
	c.loops.Wait()
	for _, d := range c.disks {
		d.file.Close()
	}
	return nil
}

// floorLink connects the leader with the peers and, for writes, with its own disk. It belongs to the loop that
// calls round.
type floorLink struct {
	peers    []*floorPeer
	acks     chan *floorPeer
	toDisk   chan []byte // nil for reads
	diskDone chan error
}

func newFloorLink(own *floorDisk, peers []*floorPeer) *floorLink {
	l := &floorLink{peers: peers, acks: make(chan *floorPeer, 1<<16)}
	for _, p := range peers {
		go p.readAcks(l.acks)
	}
	if own != nil {
		l.toDisk, l.diskDone = make(chan []byte, 1), make(chan error, 1)
		go func() {
			for b := range l.toDisk {
				l.diskDone <- own.append(b)
			}
		}()
	}
	return l
}

// round returns once one peer has acknowledged the frame and, for writes, the leader's disk has synced it.
func (l *floorLink) round(frame []byte) error {
	if l.toDisk != nil {
		l.toDisk <- frame[8:]
	}
	err := sendFloor(l.peers, frame)
	for got := false; !got && err == nil; {
		p := <-l.acks
		p.unacked--
		got, err = p.unacked == 0, p.err
	}
	if l.toDisk != nil {
		err = errors.Join(err, <-l.diskDone)
	}
	return err
}

// writeLoop processes the calls of a queue in batches.
func (l *floorLink) writeLoop(queue chan floorCall) {
	if l.toDisk != nil {
		defer close(l.toDisk)
	}
	var calls []floorCall
	var frame []byte
	for first := range queue {
		calls, frame = takeFloorBatch(queue, first, calls[:0], frame[:0])
		err := l.round(frame)
		for _, call := range calls {
			call.done <- err
		}
	}
}

// floorReads batches reads: all reads that arrive during one round wait for the next one, on one channel.
type floorReads struct {
	wanted chan struct{}
	mu     sync.Mutex
	next   *floorRound // guarded by mu
}

type floorRound struct {
	done chan struct{}
	err  error // written before done is closed
}

func newFloorReads() *floorReads {
	return &floorReads{wanted: make(chan struct{}, 1), next: &floorRound{done: make(chan struct{})}}
}

func (r *floorReads) wait() error {
	r.mu.Lock()
	round := r.next
	r.mu.Unlock()
	select {
	case r.wanted <- struct{}{}:
	default:
	}
	<-round.done
	return round.err
}

func (r *floorReads) loop(l *floorLink) {
	var empty [8]byte
	for range r.wanted {
		r.mu.Lock()
		round := r.next
		r.next = &floorRound{done: make(chan struct{})}
		r.mu.Unlock()
		round.err = l.round(empty[:])
		close(round.done)
	}
}

// takeFloorBatch dequeues all waiting calls, and encodes them as one frame: its length, then the commands.
func takeFloorBatch(queue chan floorCall, first floorCall, calls []floorCall, frame []byte) ([]floorCall, []byte) {
	calls = append(calls, first)
	frame = append(append(frame, make([]byte, 8)...), first.data...)
	for len(calls) < floorBatchMax {
		select {
		case call := <-queue:
			calls = append(calls, call)
			frame = append(frame, call.data...)
			continue
		default:
		}
		break
	}
	binary.LittleEndian.PutUint64(frame, uint64(len(frame)-8))
	return calls, frame
}

func sendFloor(peers []*floorPeer, frame []byte) error {
	for _, p := range peers {
		if _, err := p.conn.Write(frame); err != nil {
			return err
		}
		p.unacked++
	}
	return nil
}

// floorPeer is a connection on which frames are sent and acknowledged in order. unacked counts the outstanding
// acknowledgements, and is owned by floorLink.
type floorPeer struct {
	conn    net.Conn
	unacked int
	err     error // written before the last acknowledgement
}

func (p *floorPeer) readAcks(acks chan<- *floorPeer) {
	r := bufio.NewReader(p.conn)
	var ack [8]byte
	for {
		if _, err := io.ReadFull(r, ack[:]); err != nil {
			p.err = err
			acks <- p
			return
		}
		acks <- p
	}
}

func (c *floorCluster) dial(address string) (*floorPeer, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	c.track(conn)
	return &floorPeer{conn: conn}, nil
}

func (c *floorCluster) track(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conns = append(c.conns, conn)
}

// listen accepts frames, and acknowledges each one after do has returned.
func (c *floorCluster) listen(do func([]byte) error) (address string, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	c.listeners = append(c.listeners, l)
	c.serving.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			c.track(conn)
			c.serving.Go(func() { serveFloor(conn, do) })
		}
	})
	return l.Addr().String(), nil
}

func serveFloor(conn net.Conn, do func([]byte) error) {
	defer conn.Close()
	r := bufio.NewReaderSize(conn, 1<<20)
	var head [8]byte
	var body []byte
	for {
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return
		}
		n := int(binary.LittleEndian.Uint64(head[:]))
		if cap(body) < n {
			body = make([]byte, n)
		}
		if _, err := io.ReadFull(r, body[:n]); err != nil {
			return
		}
		if err := do(body[:n]); err != nil {
			return
		}
		if _, err := conn.Write(head[:]); err != nil {
			return
		}
	}
}
