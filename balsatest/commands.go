package balsatest

import (
	"bytes"
	"fmt"
	"runtime/debug"
)

// checkCommands checks that a command has the same effect after encoding and decoding as the original.
func (s *subject[C, R]) checkCommands(round uint64) {
	original := s.player("a state machine that gets the original commands")
	source := s.commandSource(round)
	for original.applied < s.length+tail {
		if err := original.tryApply(1, func(int) C { return s.command(source) }); err != nil {
			failf("%s: Apply of %s: %v", original.name, s.describe(original.applied), err)
		}
	}
	s.player("a state machine that gets the decoded commands").finish()

	source = s.commandSource(round)
	for i := range s.length {
		s.checkEncoding(i, s.command(source))
		s.checkDecoding(i)
	}
}

// checkEncoding checks that Append keeps the existing bytes, and appends the encoding to them.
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

// checkDecoding checks that Decode does not modify its input, and does not panic on truncated input. It may reject such
// input, or decode it to another command.
func (s *subject[C, R]) checkDecoding(i int) {
	data := bytes.Clone(s.entry(i).data)
	if _, err := s.codec.Decode(data); err != nil {
		failf("%s cannot be decoded: %v", s.describe(i), err)
	}
	if !bytes.Equal(data, s.entry(i).data) {
		failf("%s: decoding it has changed its bytes from %q to %q", s.describe(i), s.entry(i).data, data)
	}
	for _, n := range []int{0, s.rand.IntN(len(data) + 1), max(0, len(data)-1)} {
		truncated := bytes.Clone(data[:n:n])
		noPanic(fmt.Sprintf("decoding %q, the first %d bytes of %s", truncated, n, s.describe(i)), func() {
			s.codec.Decode(truncated)
		})
	}
}

// noPanic calls f, and fails the check if f panics. what describes f in the failure message.
func noPanic(what string, f func()) {
	defer func() {
		if r := recover(); r != nil {
			failf("%s: a panic: %v\n%s", what, r, debug.Stack())
		}
	}()
	f()
}
