package balsa

import (
	"github.com/balsa-raft/balsa/internal/node/codec"
)

// Codec encodes and decodes commands and results. The defaults are:
//
//   - For []byte and string, the bytes themselves.
//   - For types that have AppendBinary (or MarshalBinary) and UnmarshalBinary, on the type or on its pointer, that
//     binary form.
//   - For all others, JSON.
//
// They lose no data silently. Open on an empty directory rejects a type that always loses a field, and Propose rejects
// a command that would be decoded as another value, such as an int in a field of type any. The error names the field.
// If a session's result would be decoded as another value, a retry fails with ErrResultUnavailable. These differences
// are ignored:
//
//   - fields that are tagged json:"-";
//   - the location and the monotonic reading of a time.Time;
//   - whether an empty slice or map is nil, and whether a json.Number is "" or "0";
//   - what a type's own marshaler and unmarshaler do with its unexported fields, or with a byte slice such as a
//     json.RawMessage or a net.IP, if the decoded value is encoded as the original was.
//
// A member stops before a JSON command that another release of the application wrote, if decoding would lose a value:
// in a field that this release lacks, in an array that is too short, or in a number that does not fit. The error names
// the field. An unknown field with a zero value passes, and so does one that the struct declares as dropped:
//
//	type deposit struct {
//		_      struct{} `balsa:"dropped=Fee,Tip"` // the names in JSON
//		Amount int64
//	}
//
// Binary methods that a type declares are trusted like a Codec, unless it also embeds a type that has some. Like
// Decode, UnmarshalBinary should reject data that it does not know. balsatest.Upgrade tests that.
//
// The checks have these limits:
//
//   - On a directory that has data, Open only logs a warning for a type that always loses a field. NewSession checks
//     the type of results in the same way.
//   - A pointer to a zero value is not a zero value. But commands of Balsa 0.7.0, and the output of a type's own
//     marshaler, do not say which fields are zero. There, 0, "", false, null, [], the zero time, and objects with only
//     such values count as zero.
//   - For a type with its own JSON marshalers, a key is unknown only if the decoded value neither depends on it nor
//     writes it again. Up to 64 such keys of a value are tried.
//   - A number in a field of type any is rounded to a float64.
//   - A stored result is decoded without the check for unknown fields.
//
// A state machine can provide its own codecs: see CodecProvider.
//
// Decode must accept whatever Append has written: a command in the log that Decode rejects stops every member.
type Codec[C any] interface {
	// Append appends the encoding of c to b. It must not modify the bytes that b already has.
	Append(b []byte, c C) ([]byte, error)
	// Decode returns the value that b encodes. The value may alias b, but must not modify it.
	Decode(b []byte) (C, error)
}

// CodecFor returns the default codec for type C: raw bytes, the type's own binary form, or JSON. See Codec.
func CodecFor[C any]() Codec[C] { return codec.For[C]() }

// CodecProvider is implemented by a state machine with custom codecs. Open detects it by its method. A nil codec, for
// commands or for results, selects the default (CodecFor).
//
// The log keeps commands for a long time, and during an upgrade old binaries read what new ones write. So Decode must
// read everything that the application has ever written, and Append must encode a command as the first version that had
// it did. For commands that old binaries cannot read, see VersionedStateMachine.
type CodecProvider[C, R any] interface {
	Codecs() (commands Codec[C], results Codec[R])
}

// CodecsFor returns the codecs of a state machine: its own (CodecProvider), or else those of CodecFor.
func CodecsFor[C, R any](m StateMachine[C, R]) (commands Codec[C], results Codec[R]) {
	if own, ok := m.(CodecProvider[C, R]); ok {
		commands, results = own.Codecs()
	}
	if commands == nil {
		commands = CodecFor[C]()
	}
	if results == nil {
		results = CodecFor[R]()
	}
	return commands, codec.ForResults(results)
}
