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
	route   route
	back    *stream   // the other direction
	changed sync.Cond // signaled when a blocked call at either end may be able to proceed

	sent   []packet // in flight, oldest first
	unread []byte   // delivered but unread
	held   int      // bytes in sent and unread

	finished   bool  // the writer has closed its side
	end        error // returned to the reader once unread is empty; nil while more may arrive
	readClosed bool  // the reader has closed the connection
}

// packet is the data of one write, or a notification that the connection was closed or reset.
type packet struct {
	at   time.Time // earliest delivery time
	data []byte
	end  error
}

func newStream(n *Network, w route) *stream {
	s := &stream{net: n, route: w}
	s.changed.L = &n.mu
	n.streams[s] = struct{}{}
	return s
}

// send queues p for delivery after the link's delay.
func (s *stream) send(p packet) {
	delay := s.net.links[s.route].Delay
	p.at = time.Now().Add(delay)
	s.sent = append(s.sent, p)
	s.held += len(p.data)
	if delay > 0 {
		time.AfterFunc(delay, func() {
			s.net.mu.Lock()
			defer s.net.mu.Unlock()
			s.deliverDue()
		})
		return
	}
	s.deliverDue()
}

// deliverDue delivers the packets that are due, unless the link is down.
func (s *stream) deliverDue() {
	if s.net.links[s.route].Down {
		return
	}
	now := time.Now()
	for len(s.sent) > 0 && !s.sent[0].at.After(now) {
		p := s.sent[0]
		s.sent = s.sent[1:]
		s.deliver(p)
	}
	s.changed.Broadcast()
}

func (s *stream) deliver(p packet) {
	switch {
	case p.end == nil && s.readClosed:
		s.held -= len(p.data)
		s.back.reset()
	case p.end == nil:
		s.unread = append(s.unread, p.data...)
	case p.end == io.EOF:
		s.end = io.EOF
	default:
		s.abort(p.end)
		s.back.changed.Broadcast() // wake its writer too
	}
	if s.isAborted() || s.end == io.EOF && s.readClosed {
		delete(s.net.streams, s)
	}
}

// isAborted reports whether the stream has ended with an error.
func (s *stream) isAborted() bool { return s.end != nil && s.end != io.EOF }

// abort ends the stream with an error, and drops unread data.
func (s *stream) abort(err error) {
	s.held -= len(s.unread)
	s.unread, s.end = nil, err
}

// finish sends EOF to the reader.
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

// closeRead closes the reader's side. Unread data resets the connection.
func (s *stream) closeRead() {
	s.readClosed = true
	if len(s.unread) > 0 {
		s.abort(syscall.ECONNRESET)
		s.back.reset()
	}
	if s.end != nil {
		delete(s.net.streams, s)
	}
	s.changed.Broadcast()
}
