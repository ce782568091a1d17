package audit

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrencypb"
)

// Note is what the audit entry of a unary call needs beyond its request and response.
type Note struct {
	User       string      // set if the client was authenticated only after the call had started
	Key        []byte      // replaces the key of the request
	Operations []Operation // the keys that a lease revocation deletes
}

// NoteKey is the key of the *Note in a call's context.
type NoteKey struct{}

// NoteOf returns the note of a unary call. For any other context it returns a note that is discarded.
func NoteOf(ctx context.Context) *Note {
	if n, ok := ctx.Value(NoteKey{}).(*Note); ok {
		return n
	}
	return &Note{}
}

func (n *Note) complete(e *Entry) {
	e.User = cmp.Or(e.User, n.User)
	if n.Key != nil {
		e.Key = n.Key
	}
	e.Operations = append(e.Operations, n.Operations...)
}

// QueueKeyOf returns the key that a request writes, or nil if it writes none or one with a new random lease ID.
func QueueKeyOf(request any) []byte {
	var name []byte
	var lease int64
	switch r := request.(type) {
	case *concurrencypb.UnlockRequest:
		return r.Key
	case *concurrencypb.ProclaimRequest:
		return r.Leader.GetKey()
	case *concurrencypb.ResignRequest:
		return r.Leader.GetKey()
	case *concurrencypb.LockRequest:
		name, lease = r.Name, r.Lease
	case *concurrencypb.CampaignRequest:
		name, lease = r.Name, r.Lease
	}
	if lease == 0 {
		return nil
	}
	return fmt.Appendf(nil, "%s/%x", name, lease)
}

// secretIDDigits is the minimum length of a lease ID that is redacted from the log. Shorter ones can be guessed anyway,
// and redacting them would let a client disguise /users/42 as the lock /users.
const secretIDDigits = 6

// SplitLockKey splits NAME/ID, where ID is a hexadecimal lease ID that is long enough to redact.
func SplitLockKey(key []byte) (name []byte, id int64, ok bool) {
	slash := bytes.LastIndexByte(key, '/')
	digits := string(key[slash+1:])
	id, err := strconv.ParseInt(digits, 16, 64)
	if err != nil || slash <= 0 || len(digits) < secretIDDigits || digits != strconv.FormatInt(id, 16) {
		return nil, 0, false
	}
	return key[:slash], id, true
}
