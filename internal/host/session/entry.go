package session

import (
	"encoding/binary"
	"fmt"

	"github.com/balsa-raft/balsa/raft"
)

// Session entries have origin zero, which no member uses. Their header continues from there:
//
//	0 u64 | origin u64 | id u64 | kind u8 | fields of the kind | command
//
//	kind 1  registration   SessionsMax u32, OpenMax u32, ResponsesMax u32, ResponseBytesMax u64; its index is the ID
//	kind 2  command        session u64, serial u64, wanted u64; then the command
//	kind 3  end            session u64
//	kind 4  version        version u32; it concerns all commands, and not sessions
//	kind 5  registration   as kind 1; then the ID, session u64
//
// So other commands pay nothing for sessions.

const (
	MarkBytes    = 8                   // bytes before origin and id
	HeadBytes    = MarkBytes + 2*8 + 1 // up to the fields
	limitsBytes  = 3*4 + 8             // kinds 1 and 5
	tagBytes     = 3 * 8               // kind 2
	endBytes     = 8                   // kind 3
	versionBytes = 4                   // kind 4
	idBytes      = 8                   // kind 5
)

// Kind is the type of a session entry.
type Kind byte

const (
	KindRegister Kind = iota + 1
	KindCommand
	KindEnd
	KindVersion
	KindRegisterID
)

// RandomID returns the session ID for a random number. It is below 2^53, so that JavaScript can hold it. It is at least
// 2^52, so that it differs from the IDs that are log indexes.
func RandomID(random uint64) raft.Index { return raft.Index(1<<52 | random>>12) }

// Entry is a decoded session entry.
type Entry struct {
	Kind    Kind
	Limits  Limits
	Tag     Tag // for a registration and for KindEnd, only Session is set
	Command []byte
	Version uint32
}

// IsEntry reports whether data is that of a session entry.
func IsEntry(data []byte) bool { return binary.LittleEndian.Uint64(data) == 0 }

// CommandOf returns the command in a session entry, if it has one.
func CommandOf(e *raft.Entry) (command []byte, ok bool) {
	s, err := decodeEntry(e)
	return s.Command, err == nil && s.Kind == KindCommand
}

func decodeEntry(e *raft.Entry) (s Entry, err error) {
	if len(e.Data) < HeadBytes {
		return s, fmt.Errorf("entry %d has a truncated session header of %d bytes", e.Index, len(e.Data))
	}
	s.Kind = Kind(e.Data[HeadBytes-1])
	f := e.Data[HeadBytes:len(e.Data):len(e.Data)]
	switch {
	case s.Kind == KindRegister && len(f) == limitsBytes:
		s.Limits, s.Tag.Session = decodeLimits(f), e.Index
	// A snapshot with the ID zero could not be read.
	case s.Kind == KindRegisterID && len(f) == limitsBytes+idBytes && binary.LittleEndian.Uint64(f[limitsBytes:]) != 0:
		s.Limits, s.Tag.Session = decodeLimits(f), raft.Index(binary.LittleEndian.Uint64(f[limitsBytes:]))
	case s.Kind == KindCommand && len(f) >= tagBytes:
		s.Tag = Tag{
			Session: raft.Index(binary.LittleEndian.Uint64(f)),
			Serial:  binary.LittleEndian.Uint64(f[8:]),
			Wanted:  binary.LittleEndian.Uint64(f[16:]),
		}
		s.Command = f[tagBytes:]
	case s.Kind == KindEnd && len(f) == endBytes:
		s.Tag.Session = raft.Index(binary.LittleEndian.Uint64(f))
	case s.Kind == KindVersion && len(f) == versionBytes:
		s.Version = binary.LittleEndian.Uint32(f)
	default:
		// A newer version may support it. A member that skipped it would diverge from those that can read it.
		return s, fmt.Errorf("entry %d is a session entry of kind %d with %d bytes, which this version does not "+
			"support",
			e.Index, s.Kind, len(f))
	}
	return s, nil
}

func decodeLimits(f []byte) Limits {
	return Limits{
		SessionsMax:      binary.LittleEndian.Uint32(f),
		OpenMax:          binary.LittleEndian.Uint32(f[4:]),
		ResponsesMax:     binary.LittleEndian.Uint32(f[8:]),
		ResponseBytesMax: binary.LittleEndian.Uint64(f[12:]),
	}
}

// CommandHeaderBytes is the size of the header before a session's command.
const CommandHeaderBytes = HeadBytes + tagBytes

// newEntry returns the data of an entry up to its fields. The proposer fills in origin and id.
func newEntry(k Kind, fieldBytes int) []byte {
	b := make([]byte, HeadBytes, HeadBytes+fieldBytes)
	b[HeadBytes-1] = byte(k)
	return b
}

// EncodeRegister returns the data of an entry that registers a session. If id is zero, the ID is the entry's index.
func EncodeRegister(id raft.Index, l Limits) []byte {
	if id == 0 {
		return appendLimits(newEntry(KindRegister, limitsBytes), l)
	}
	return binary.LittleEndian.AppendUint64(appendLimits(newEntry(KindRegisterID, limitsBytes+idBytes), l), uint64(id))
}

func appendLimits(b []byte, l Limits) []byte {
	l = l.WithDefaults()
	b = binary.LittleEndian.AppendUint32(b, l.SessionsMax)
	b = binary.LittleEndian.AppendUint32(b, l.OpenMax)
	b = binary.LittleEndian.AppendUint32(b, l.ResponsesMax)
	return binary.LittleEndian.AppendUint64(b, l.ResponseBytesMax)
}

// EncodeEnd returns the data of an entry that closes a session.
func EncodeEnd(id raft.Index) []byte {
	return binary.LittleEndian.AppendUint64(newEntry(KindEnd, endBytes), uint64(id))
}

// EncodeVersion returns the data of an entry that announces a command version.
func EncodeVersion(v uint32) []byte {
	return binary.LittleEndian.AppendUint32(newEntry(KindVersion, versionBytes), v)
}

// PutTag writes the header of a session's command into the first CommandHeaderBytes of data.
func PutTag(data []byte, c Tag) {
	data[HeadBytes-1] = byte(KindCommand)
	f := data[HeadBytes:]
	binary.LittleEndian.PutUint64(f, uint64(c.Session))
	binary.LittleEndian.PutUint64(f[8:], c.Serial)
	binary.LittleEndian.PutUint64(f[16:], c.Wanted)
}
