package balsatest

import (
	"bytes"
	"fmt"
	"runtime/debug"
)

// checkCommands: a command that was encoded and decoded means the same to the state machine as the original.
func (s *subject[C, R]) checkCommands(round uint64) {
	asGiven := s.player("a state machine that gets the original commands")
	again := s.sameCommands(round)
	for asGiven.at < s.length+tail {
		if err := asGiven.give(1, func(int) C { return s.command(again) }); err != nil {
			failf("%s: Apply of %s: %v", asGiven.name, s.describe(asGiven.at), err)
		}
	}
	s.player("a state machine that gets the decoded commands").end()

	again = s.sameCommands(round)
	for i := range s.length {
		s.checkEncoding(i, s.command(again))
		s.checkDecoding(i)
	}
}

// checkEncoding: Append leaves the bytes that are there already, and puts the encoding after them.
func (s *subject[C, R]) checkEncoding(i int, c C) {
	before := []byte("before")
	b, err := s.codec.Append(bytes.Clone(before), c)
	if err != nil {
		failf("%s cannot be encoded: %v", s.describe(i), err)
	}
	if !bytes.HasPrefix(b, before) {
		failf("%s: its encoding overwrites the buffer instead of appending to it", s.describe(i))
	}
	if _, err := s.codec.Decode(b[len(before):]); err != nil {
		failf("%s: it was appended to other bytes and cannot be decoded: %v", s.describe(i), err)
	}
}

// checkDecoding: Decode does not change its bytes. Truncated input is rejected, or decodes to another command;
// they cause no panic.
func (s *subject[C, R]) checkDecoding(i int) {
	data := bytes.Clone(s.entry(i).data)
	if _, err := s.codec.Decode(data); err != nil {
		failf("%s cannot be decoded: %v", s.describe(i), err)
	}
	if !bytes.Equal(data, s.entry(i).data) {
		failf("%s: decoding it has changed its bytes from %q to %q", s.describe(i), s.entry(i).data, data)
	}
	for _, n := range []int{0, s.rand.IntN(len(data) + 1), max(0, len(data)-1)} {
		cut := bytes.Clone(data[:n:n])
		noPanic(fmt.Sprintf("decoding %q, the first %d bytes of %s", cut, n, s.describe(i)), func() {
			s.codec.Decode(cut)
		})
	}
}

// noPanic calls f. If f panics, the check fails, and what says what f was about.
func noPanic(what string, f func()) {
	defer func() {
		if r := recover(); r != nil {
			failf("%s: a panic: %v\n%s", what, r, debug.Stack())
		}
	}()
	f()
}
