package restoremethod

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
)

// ErrIncomplete is wrapped if a restore has reported success for a part of its snapshot. The state must not be used.
var ErrIncomplete = errors.New("the state machine's Restore or RestoreAt returned nil, but has not restored its state")

const (
	// trailerBytesMax is what a decoder may leave unread, such as the checksum of a gzip stream. More is an error.
	trailerBytesMax = 64
	// paddingBytesMax is the same for white space, and for the end of a tar file.
	paddingBytesMax = 3 * tarBlockBytes
	tarBlockBytes   = 512

	// tailBytes is the shortest remainder that is not a trailer.
	tailBytes = trailerBytesMax + 1
	// bufferBytes is the longest result of one Read.
	bufferBytes = 64 << 10
)

// RequireRead calls restore with the snapshot in r. It fails if restore returns nil although it has left state unread,
// or has ignored a read error. The member would serve a partial state, and its next snapshot would make that permanent.
func RequireRead(r io.Reader, restore func(io.Reader) error) error {
	source := &stickyReader{from: r}
	state := &tailReader{from: bufio.NewReaderSize(source, bufferBytes)}
	if err := restore(state); err != nil {
		return err
	}
	rest, _ := state.from.Peek(paddingBytesMax + 1) // source has the error
	switch {
	case source.err != nil && source.err != io.EOF:
		return fmt.Errorf("%w: %w", ErrIncomplete, source.err)
	case len(rest) == 0:
		return nil
	case state.delivered == 0:
		return fmt.Errorf("%w: it did not read the snapshot: restore the state there, or call io.Copy(io.Discard, r) "+
			"if the state machine already has it", ErrIncomplete)
	case len(rest) <= trailerBytesMax || isPadding(rest, state.delivered):
		return nil
	}
	return fmt.Errorf("%w: it read %d bytes, and left the rest of the snapshot unread: return the errors of your "+
		"reader or scanner; to skip state on purpose, call io.Copy(io.Discard, r)", ErrIncomplete, state.delivered)
}

// isPadding reports whether the rest of a snapshot, from an offset on, is white space or the end of a tar file.
func isPadding(rest []byte, offset int64) bool {
	if len(rest) > paddingBytesMax {
		return false
	}
	endsBlock := (offset+int64(len(rest)))%tarBlockBytes == 0
	return len(bytes.TrimSpace(rest)) == 0 || endsBlock && len(bytes.Trim(rest, "\x00")) == 0
}

// tailReader keeps a buffered reader, such as a bufio.Scanner or a json.Decoder, from hiding unread state in its
// buffer. A Read that asks for more than the snapshot has does not get the last tailBytes. Only the next one does,
// which a buffered reader makes only if its caller needs them.
type tailReader struct {
	from      *bufio.Reader
	delivered int64
}

func (r *tailReader) Read(b []byte) (int, error) {
	b = b[:min(len(b), bufferBytes)]
	ahead, err := r.from.Peek(len(b))
	if len(ahead) == 0 {
		return 0, err
	}
	if err == io.EOF && len(ahead) > tailBytes {
		ahead = ahead[:len(ahead)-tailBytes]
	}
	n := copy(b, ahead)
	r.delivered += int64(n)
	return r.from.Discard(n)
}

// stickyReader remembers its first error. A bufio.Reader reports an error once, and then reads on.
type stickyReader struct {
	from io.Reader
	err  error
}

func (r *stickyReader) Read(b []byte) (n int, _ error) {
	if r.err == nil {
		n, r.err = r.from.Read(b)
	}
	return n, r.err
}
