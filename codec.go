package balsa

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/codec"
)

// Codec turns commands into bytes and back. Balsa has these:
//
//   - For []byte and string, the bytes themselves.
//   - For types that have AppendBinary (or MarshalBinary) and UnmarshalBinary, on the type or on its pointer, that
//     binary form.
//   - For all others JSON.
//
// They lose no data silently. Open on an empty directory rejects a type that always loses a field, and Propose rejects
// a command that would be decoded as another value, such as an int in a field of type any. The error names the field.
// If a session's result would be decoded as another value, a retry fails with ErrAnswerLost. These do not count:
//
//   - fields that are tagged json:"-";
//   - the location and the monotonic reading of a time.Time;
//   - whether an empty slice or map is nil, and whether a json.Number is "" or "0";
//   - what a type's own marshaler and unmarshaler do with its unexported fields, or with a byte slice such as a
//     json.RawMessage or a net.IP, if the decoded value is encoded as the original was.
//
// Binary methods that a type declares are trusted as a Codec is, unless it also embeds a type that has some.
//
// A state machine can bring others: see Coded.
//
// Decode must be able to read whatever Append has written: a command in the log that Decode refuses stops every
// member.
type Codec[C any] interface {
	// Append appends the bytes of c to b. The bytes that are in b already stay as they are.
	Append(b []byte, c C) ([]byte, error)
	// Decode returns the command that b encodes. The command may keep b, but not change it.
	Decode(b []byte) (C, error)
}

func CodecFor[C any]() Codec[C] { return codec.For[C]() }

// Coded is implemented by a state machine that brings its own encodings. Open recognises it by its method. Instead of
// the encoding of the results, or of the commands, the method can return nil: then Balsa chooses it (CodecFor).
//
// The log keeps commands for long, and members of an older program read what newer ones write. So Decode reads all that
// the program has ever written, and Append writes a command as the first program that knew it did. For what older
// programs cannot read, see Versioned.
type Coded[C, R any] interface {
	Codecs() (commands Codec[C], results Codec[R])
}

// CodecsFor returns the encodings of a machine: those that it brings (Coded), or else those of CodecFor.
func CodecsFor[C, R any](m StateMachine[C, R]) (commands Codec[C], results Codec[R]) {
	if own, ok := m.(Coded[C, R]); ok {
		commands, results = own.Codecs()
	}
	if commands == nil {
		commands = CodecFor[C]()
	}
	if results == nil {
		results = CodecFor[R]()
	}
	return commands, results
}

// checkTypes returns an error if commands would lose something on their way through the log. A member that has data
// already only logs a warning: its log must stay readable. So does one that joins such members.
func (m *machine[C, R]) checkTypes(c Config) error {
	_, err := host.ReadIdentity(c.FS, c.Dir)
	return m.checkLoss(c.Logger, c.Join == 0 && errors.Is(err, fs.ErrNotExist))
}

// checkLoss is checkTypes for a member that is new if strict says so.
func (m *machine[C, R]) checkLoss(l *slog.Logger, strict bool) error {
	m.strict, m.logger = strict, l
	// What JSON cannot have at all is no silent loss: see ErrAnswerLost.
	m.resultsLose = codec.TypeLoss[R](m.results, true)
	return m.lose(l, "commands", codec.TypeLoss[C](m.codec, false))
}

// checkResults is checkTypes for results, which only sessions store.
func (m *machine[C, R]) checkResults(l *slog.Logger) error {
	return m.lose(l, "results of sessions", m.resultsLose)
}

func (m *machine[C, R]) lose(l *slog.Logger, what, lost string) error {
	switch {
	case lost == "":
		return nil
	case m.strict:
		return fmt.Errorf("balsa: %s would lose data when they are encoded: %s: %s", what, lost, codec.LossAdvice)
	}
	l.Warn(what+" have a field that cannot be stored", "lost", lost, "advice", codec.LossAdvice)
	return nil
}
