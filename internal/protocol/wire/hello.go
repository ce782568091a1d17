package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/raft"
)

// Version is the protocol version of the hello's body, of frames and of packets. Both ends must use the same one.
const Version = 1

// Hello is the first handshake message, sent by the dialer of a connection. The acceptor replies with an HelloReply. If
// that accepts the connection, the dialer then sends frames.
//
// A Hello whose ClusterID and From are zero is a query, which Address encodes: see package peerquery. The response has
// the verdict Result or QueryResult, and the connection is closed. See also AboutPeerStreams.
type Hello struct {
	ClusterID   uint64
	From, To    raft.NodeID
	Incarnation uint64 // of From's data directory
	Boot        uint64 // random for each start of From's process; distinguishes a restart from a lost connection
	Class       Class  // of the connection that it opens
	WantsKeys   bool   // asks for the verdict ProveKey; members before 0.8.0 reject such a hello as malformed
	// Address is From's advertised host:port, so that a member that does not know From can respond. It is empty if
	// unknown. It has at most AddressBytesMax bytes, all of them visible ASCII characters.
	Address string
}

// AddressBytesMax bounds Hello.Address. A host name can have 253 bytes, and would then not fit with its port, but in
// practice none is that long.
const AddressBytesMax = 255

// CheckAddress returns an error if address is not valid for Hello.Address. It does not check for the form host:port.
func CheckAddress(address string) error {
	if len(address) > AddressBytesMax {
		return fmt.Errorf("address is %d bytes long; the limit is %d", len(address), AddressBytesMax)
	}
	for i := range len(address) {
		// The address is logged, so a newline would let an untrusted peer forge log lines.
		if c := address[i]; c <= ' ' || c > '~' {
			return fmt.Errorf("address %q contains a character that is not visible ASCII", address)
		}
	}
	return nil
}

// Class is the type of a connection, which determines what it carries.
type Class uint8

// The classes of connections that carry packets. Each member has at most one of each to each peer.
const (
	Main Class = iota // every packet except InstallSnapshot
	Bulk              // InstallSnapshot alone, so that a large snapshot delays nothing else

	Classes = iota // the number of these classes
)

// PeerStream is the class of a peer stream. Once accepted, the connection belongs to the applications of the two
// members, and carries no frames. Two members can have many.
const PeerStream Class = 2

// Control is the class of a connection for copies of small, urgent packets. It is dialed only if the acceptor has
// offered it on the main connection.
const Control Class = 3

// AboutPeerStreams is the Address of a query that probes for peer stream support. It precedes a hello of class
// PeerStream, which members of 0.1.0 reject as malformed. They find no member at this address, and close the
// connection as after any query. A member that supports peer streams responds with its own ID, and reads the hello on
// the same connection.
const AboutPeerStreams = "+conversation"

// AsMember is the Address prefix of a query that only one member may send. That member's ID follows, in hexadecimal,
// and then a dot. The acceptor verifies the certificate as it does for that member's hello.
const AsMember = "="

func (c Class) String() string {
	switch c {
	case Main:
		return "main"
	case Bulk:
		return "bulk"
	case PeerStream:
		return "conversation"
	case Control:
		return "control"
	}
	return fmt.Sprintf("Class(%d)", uint8(c))
}

// Verdict is the result of a handshake.
type Verdict uint8

// The verdicts. With a rejection, HelloReply.Reason says what to do.
const (
	Accepted         Verdict = iota
	WrongVersion             // the acceptor does not support the hello's version
	WrongCluster             // the acceptor belongs to another cluster
	WrongMember              // the acceptor is not the member that the dialer wanted
	UnknownSender            // the acceptor accepts no connections from the dialer's ID
	WrongIncarnation         // the acceptor knows the dialer's ID with another data directory
	QueryResult              // the hello was a query, and this is its result, not a rejection
	NotTaken                 // the acceptor's application accepts no peer streams, or no more for now
	ProveKey                 // a TLS handshake with the members' keys follows, and then the hello again
	Result                   // the hello was a call of package peerquery, and HelloReply.Body has its result
)

var verdicts = [...]string{
	Accepted:         "accepted",
	WrongVersion:     "wrong version",
	WrongCluster:     "wrong cluster",
	WrongMember:      "wrong member",
	UnknownSender:    "unknown sender",
	WrongIncarnation: "wrong incarnation",
	QueryResult:      "told",
	NotTaken:         "not taken",
	ProveKey:         "key required",
	Result:           "result",
}

func (v Verdict) String() string {
	if int(v) < len(verdicts) {
		return verdicts[v]
	}
	return fmt.Sprintf("Verdict(%d)", uint8(v))
}

// HelloReply is the acceptor's response to a Hello.
type HelloReply struct {
	Verdict Verdict
	// With Accepted: the acceptor's incarnation and boot ID, and the largest frame payload that it accepts.
	Incarnation   uint64
	Boot          uint64
	FrameBytesMax uint32
	// With QueryResult: the acceptor's cluster ID, the member at the queried address (or zero), and the log index of
	// the configuration that this comes from. If two responses disagree, the one with the higher index is right.
	// Incarnation is then that member's, if it has reported one.
	ClusterID uint64
	Member    raft.NodeID
	At        raft.Index
	// With Result: at most ResultBytesMax bytes.
	Body string

	// With any other verdict: a human-readable reason. At most reasonBytesMax bytes are sent.
	Reason string
}

// ResultBytesMax bounds HelloReply.Body. Only the sender of a call reads that much.
const ResultBytesMax = 1<<16 - 1

// IsResponse reports whether a responds to a query, and is no rejection.
func (a HelloReply) IsResponse() bool { return a.Verdict == QueryResult || a.Verdict == Result }

// bodyBytesMax returns the limit of a handshake message.
func bodyBytesMax(magic string, v Verdict) int {
	if magic == replyMagic && v == Result {
		return ResultBytesMax
	}
	return handshakeBodyMax
}

// Question reports whether h is a query rather than a handshake.
func (h Hello) Question() bool { return h.ClusterID == 0 && h.From == 0 }

// ErrVersion is wrapped by the error for a handshake with another protocol version.
var ErrVersion = errors.New("another version of the protocol")

// Both handshake messages have the same framing in every version, so that members can report a version mismatch to each
// other: the header gives the body's length, and a rejection has the same body in every version.
//
//	magic [4] | version u8 | verdict u8 (0 in a Hello) | body length u16 | body | crc32c u32 of all before it
const (
	helloMagic = "BLSh"
	replyMagic = "BLSa"

	wantsKeysBit = 0x80 // in the byte of a hello's class

	handshakeHeadBytes = 8
	handshakeCRCBytes  = 4
	helloFixedBytes    = 41 // of a hello's body; the address is the rest
	acceptedBodyBytes  = 20
	queryResultBytes   = 32
	reasonBytesMax     = 512
	handshakeBodyMax   = 1024 // the most that a reader accepts from an unidentified connection, in any version
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// AppendHello appends the encoding of h to b. The address must pass CheckAddress.
func AppendHello(b []byte, h Hello) []byte {
	must.Be(CheckAddress(h.Address) == nil, "the address of a hello was checked: %q", h.Address)
	start := len(b)
	b = handshakeHead(b, helloMagic, Accepted, helloFixedBytes+len(h.Address))
	for _, v := range [...]uint64{h.ClusterID, uint64(h.From), uint64(h.To), h.Incarnation, h.Boot} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	class := byte(h.Class)
	if h.WantsKeys {
		class |= wantsKeysBit
	}
	b = append(b, class)
	b = append(b, h.Address...)
	return handshakeCRC(b, start)
}

// AppendHelloReply appends the encoding of the handshake response a to b.
func AppendHelloReply(b []byte, a HelloReply) []byte {
	start := len(b)
	switch a.Verdict {
	case Accepted:
		b = handshakeHead(b, replyMagic, Accepted, acceptedBodyBytes)
		b = binary.LittleEndian.AppendUint64(b, a.Incarnation)
		b = binary.LittleEndian.AppendUint64(b, a.Boot)
		b = binary.LittleEndian.AppendUint32(b, a.FrameBytesMax)
	case QueryResult:
		b = handshakeHead(b, replyMagic, QueryResult, queryResultBytes)
		for _, v := range [...]uint64{a.ClusterID, uint64(a.Member), a.Incarnation, uint64(a.At)} {
			b = binary.LittleEndian.AppendUint64(b, v)
		}
	case Result:
		b = append(handshakeHead(b, replyMagic, Result, len(a.Body)), a.Body...)
	default:
		reason := a.Reason[:min(len(a.Reason), reasonBytesMax)]
		b = append(handshakeHead(b, replyMagic, a.Verdict, len(reason)), reason...)
	}
	return handshakeCRC(b, start)
}

func handshakeHead(b []byte, magic string, v Verdict, bodyBytes int) []byte {
	must.Be(bodyBytes <= bodyBytesMax(magic, v), "a handshake body is within the limit: %d bytes", bodyBytes)
	b = append(b, magic...)
	b = append(b, Version, byte(v))
	return binary.LittleEndian.AppendUint16(b, uint16(bodyBytes))
}

func handshakeCRC(b []byte, start int) []byte {
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

// ReadHello reads a hello and nothing after it. The error wraps ErrVersion if the peer uses another version,
// ErrMalformed if it uses another protocol, and otherwise r's error. It allocates little over a kilobyte.
func ReadHello(r io.Reader) (Hello, error) {
	g, err := readHandshake(r, helloMagic, "hello")
	if err != nil {
		return Hello{}, err
	}
	if g.version != Version {
		return Hello{}, fmt.Errorf("%w: %d, this member speaks %d", ErrVersion, g.version, Version)
	}
	if len(g.body) < helloFixedBytes || g.verdict != 0 {
		return Hello{}, fmt.Errorf("%w: hello with a body of %d bytes and verdict %d",
			ErrMalformed, len(g.body), g.verdict)
	}
	address := string(g.body[helloFixedBytes:])
	if err := CheckAddress(address); err != nil {
		return Hello{}, fmt.Errorf("%w: invalid hello: %w", ErrMalformed, err)
	}
	class := Class(g.body[helloFixedBytes-1] &^ wantsKeysBit)
	if class > Control {
		return Hello{}, fmt.Errorf("%w: hello of connection class %d, which this version does not know",
			ErrMalformed, class)
	}
	u := func(i int) uint64 { return binary.LittleEndian.Uint64(g.body[8*i:]) }
	return Hello{
		ClusterID:   u(0),
		From:        raft.NodeID(u(1)),
		To:          raft.NodeID(u(2)),
		Incarnation: u(3),
		Boot:        u(4),
		Class:       class,
		WantsKeys:   g.body[helloFixedBytes-1]&wantsKeysBit != 0,
		Address:     address,
	}, nil
}

// ReadHelloReply reads a handshake response and nothing after it. A rejection is not an error. Errors are ReadHello's.
func ReadHelloReply(r io.Reader) (HelloReply, error) {
	g, err := readHandshake(r, replyMagic, "answer")
	if err != nil {
		return HelloReply{}, err
	}
	if g.verdict != Accepted && g.verdict != QueryResult && g.verdict != Result {
		if len(g.body) > reasonBytesMax {
			return HelloReply{}, fmt.Errorf("%w: rejection with a reason of %d bytes", ErrMalformed, len(g.body))
		}
		return HelloReply{Verdict: g.verdict, Reason: string(g.body)}, nil
	}
	if g.version != Version {
		return HelloReply{}, fmt.Errorf("%w: %d, this member speaks %d", ErrVersion, g.version, Version)
	}
	if g.verdict == Result {
		return HelloReply{Verdict: Result, Body: string(g.body)}, nil
	}
	want := map[Verdict]int{Accepted: acceptedBodyBytes, QueryResult: queryResultBytes}[g.verdict]
	if len(g.body) != want {
		return HelloReply{}, fmt.Errorf("%w: handshake response with a body of %d bytes", ErrMalformed, len(g.body))
	}
	if g.verdict == QueryResult {
		return HelloReply{
			Verdict:     QueryResult,
			ClusterID:   binary.LittleEndian.Uint64(g.body),
			Member:      raft.NodeID(binary.LittleEndian.Uint64(g.body[8:])),
			Incarnation: binary.LittleEndian.Uint64(g.body[16:]),
			At:          raft.Index(binary.LittleEndian.Uint64(g.body[24:])),
		}, nil
	}
	return HelloReply{
		Verdict:       Accepted,
		Incarnation:   binary.LittleEndian.Uint64(g.body),
		Boot:          binary.LittleEndian.Uint64(g.body[8:]),
		FrameBytesMax: binary.LittleEndian.Uint32(g.body[16:]),
	}, nil
}

type handshakeMessage struct {
	version byte
	verdict Verdict
	body    []byte
}

func readHandshake(r io.Reader, magic, what string) (handshakeMessage, error) {
	b := make([]byte, handshakeHeadBytes, handshakeHeadBytes+helloFixedBytes+AddressBytesMax+handshakeCRCBytes)
	if _, err := io.ReadFull(r, b); err != nil {
		return handshakeMessage{}, fmt.Errorf("%s: %w", what, err)
	}
	if string(b[:len(magic)]) != magic {
		return handshakeMessage{}, fmt.Errorf("%w: %s starts with %q", ErrMalformed, what, b[:len(magic)])
	}
	g := handshakeMessage{version: b[4], verdict: Verdict(b[5])}
	n := int(binary.LittleEndian.Uint16(b[6:]))
	if n > bodyBytesMax(magic, g.verdict) {
		return handshakeMessage{}, fmt.Errorf("%w: %s of %d bytes", ErrMalformed, what, n)
	}
	b = append(b, make([]byte, n+handshakeCRCBytes)...)
	if _, err := io.ReadFull(r, b[handshakeHeadBytes:]); err != nil {
		return handshakeMessage{}, fmt.Errorf("%s: %w", what, NoEOF(err))
	}
	end := handshakeHeadBytes + n
	if binary.LittleEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return handshakeMessage{}, fmt.Errorf("%w: %s with a wrong checksum", ErrMalformed, what)
	}
	g.body = b[handshakeHeadBytes:end]
	return g, nil
}

// NoEOF converts io.EOF to io.ErrUnexpectedEOF, for reads in the middle of a message.
func NoEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
