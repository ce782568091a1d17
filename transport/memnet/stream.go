package memnet

import (
	"io"
	"sync"
	"syscall"
	"time"
)

// windowBytes bounds a stream's bytes that are in flight, or delivered but unread.
const windowBytes = 256 << 10

// stream is one direction of a connection.
type stream struct {
	net     *Network
	way     way
	back    *stream   // the other direction
	changed sync.Cond // signalled when a call at either end may have to look again

	sent []packet // in flight, oldest first
	got  []byte   // has arrived, and is not read
	held int      // bytes in sent and got

	finished bool  // the writer has said that nothing more comes
	end      error // returned to the reader after got; nil while more may come
	deaf     bool  // the reader has closed the connection
}

// packet is what was written at once, or the news that the connection has ended.
type packet struct {
	at   time.Time // when it arrives at the earliest
	data []byte
	end  error
}

func newStream(n *Network, w way) *stream {
	s := &stream{net: n, way: w}
	s.changed.L = &n.mu
	n.streams[s] = struct{}{}
	return s
}

// send puts p on its way.
func (s *stream) send(p packet) {
	delay := s.net.links[s.way].Delay
	p.at = time.Now().Add(delay)
	s.sent = append(s.sent, p)
	s.held += len(p.data)
	if delay > 0 {
		time.AfterFunc(delay, func() {
			s.net.mu.Lock()
			defer s.net.mu.Unlock()
			s.arrive()
		})
		return
	}
	s.arrive()
}

// arrive takes in what has arrived by now.
func (s *stream) arrive() {
	if s.net.links[s.way].Down {
		return
	}
	now := time.Now()
	for len(s.sent) > 0 && !s.sent[0].at.After(now) {
		p := s.sent[0]
		s.sent = s.sent[1:]
		s.take(p)
	}
	s.changed.Broadcast()
}

func (s *stream) take(p packet) {
	switch {
	case p.end == nil && s.deaf:
		s.held -= len(p.data)
		s.back.reset()
	case p.end == nil:
		s.got = append(s.got, p.data...)
	case p.end == io.EOF:
		s.end = io.EOF
	default:
		s.lose(p.end)
		s.back.changed.Broadcast() // wake its writer too
	}
	if s.end != nil && s.deaf || s.end != nil && s.end != io.EOF {
		delete(s.net.streams, s)
	}
}

// lose ends the stream with an error, and drops what was not read.
func (s *stream) lose(err error) {
	s.held -= len(s.got)
	s.got, s.end = nil, err
}

// finish says that nothing more comes.
func (s *stream) finish() {
	if !s.finished {
		s.finished = true
		s.send(packet{end: io.EOF})
	}
}

// reset notifies the reader that the connection is gone.
func (s *stream) reset() {
	if _, open := s.net.streams[s]; open {
		s.finished = true
		s.send(packet{end: syscall.ECONNRESET})
	}
}

// hush is the reader's end of the stream.
func (s *stream) hush() {
	s.deaf = true
	if len(s.got) > 0 {
		s.lose(syscall.ECONNRESET)
		s.back.reset()
	}
	if s.end != nil {
		delete(s.net.streams, s)
	}
	s.changed.Broadcast()
}
