package hashicorp

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// logCodec stores a raft.Log as a Balsa command. Index and Term are those of the entry. Integers are little-endian.
//
//	version (1) | raft.LogType (1) | AppendedAt, Unix ns (8) | len(Extensions) (4) | Extensions | Data
type logCodec struct{}

const (
	logVersion     = 1
	logHeaderBytes = 14
)

var errBadLog = errors.New("not a command of this version of the hashicorp/raft adapter")

func (logCodec) Append(b []byte, l *raft.Log) ([]byte, error) {
	b = append(b, logVersion, byte(l.Type))
	b = binary.LittleEndian.AppendUint64(b, uint64(l.AppendedAt.UnixNano()))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(l.Extensions)))
	return append(append(b, l.Extensions...), l.Data...), nil
}

func (logCodec) Decode(b []byte) (*raft.Log, error) {
	if len(b) < logHeaderBytes || b[0] != logVersion {
		return nil, errBadLog
	}
	size, rest := uint64(binary.LittleEndian.Uint32(b[10:])), b[logHeaderBytes:]
	if size > uint64(len(rest)) {
		return nil, errBadLog
	}
	return &raft.Log{
		Type: raft.LogType(b[1]), AppendedAt: time.Unix(0, int64(binary.LittleEndian.Uint64(b[2:]))),
		Extensions: clone(rest[:size]), Data: clone(rest[size:]),
	}, nil
}

// clone keeps an FSM that modifies its input from corrupting entries that are still being replicated.
func clone(b []byte) []byte { return append([]byte(nil), b...) }
