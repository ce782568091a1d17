package instance

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

func TestClientWrites(t *testing.T) {
	for when, commands := range map[string][]kv.Command{
		"always": {
			{LeaseGrant: &kv.LeaseGrantRequest{ID: 1, TTL: 1}}, {LeaseRevoke: &kv.LeaseRevokeRequest{ID: 1}},
			{Auth: &auth.Change{Op: auth.UserDelete, User: "u"}}, {Auth: &auth.Change{Op: auth.Enable}},
		},
		"with a new revision": {
			{Put: &kv.PutRequest{}}, {DeleteRange: &kv.DeleteRangeRequest{}}, {Txn: &kv.TxnRequest{}},
			{LeaseRevoke: &kv.LeaseRevokeRequest{ID: 1, Grant: 1, Keeper: 1}},
		},
		"never": {
			{Publish: &kv.MemberAttributes{}, Caller: &auth.Caller{}}, {PeerURLs: &kv.MemberPeerURLs{}},
			{Forget: &kv.ForgetMember{}}, {KeepLeases: &kv.KeepLeasesRequest{}}, {Alarm: &kv.AlarmRequest{}},
			{Compact: &kv.CompactRequest{}}, {Auth: &auth.Change{Op: auth.SetTokenKey, Key: []byte("k")}},
		},
	} {
		for _, c := range commands {
			b, err := c.AppendBinary(nil)
			same, raised := isClientWrite(b, true), isClientWrite(b, false)
			if err != nil || same != (when == "always") || raised == (when == "never") {
				t.Errorf("%+v must count as a write %s: %v", c, when, err)
			}
		}
	}
}
