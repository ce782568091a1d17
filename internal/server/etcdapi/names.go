package etcdapi

import (
	"context"
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Published is a store, which has the names that the members have published.
type Published interface{ Members() []kv.MemberAttributes }

// SetReason adds detail to an error in the trailer, because the error text must stay etcd's.
func SetReason(ctx context.Context, store Published, reason string) {
	grpc.SetTrailer(ctx, metadata.Pairs(MetadataReason, WithMemberNames(store, reason)))
}

// memberInText matches a member ID in the library's messages.
var memberInText = regexp.MustCompile(`\bmember [0-9a-f]+\b`)

// WithMemberNames adds member names to the IDs in a message from the library.
func WithMemberNames(store Published, text string) string {
	if !memberInText.MatchString(text) { // a forwarded call must not wait for the store's lock
		return strings.Map(Printable, text)
	}
	names := map[uint64]string{}
	for _, a := range store.Members() {
		names[a.ID] = a.Name
	}
	return strings.Map(Printable, memberInText.ReplaceAllStringFunc(text, func(found string) string {
		id, err := strconv.ParseUint(strings.TrimPrefix(found, "member "), 16, 64)
		if err != nil || names[id] == "" {
			return found // the name is unknown, or this is not an ID: "member added"
		}
		return names[id] + " (" + HexID(id) + ")"
	}))
}

// Printable replaces characters that metadata cannot carry.
func Printable(r rune) rune {
	if r < ' ' || r > '~' {
		return '?'
	}
	return r
}
