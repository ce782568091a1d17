package keyring

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
)

var errNoLogin = errors.New("this server has no way to log in: replace the member with \"balsa members replace\"")

// Authorize has the cluster pin this member's key, if the replacement of its data directory needs that. A directory
// that still has its key needs nothing. peers has the addresses of the servers that list the member.
func (r *Keyring) Authorize(ctx context.Context, peers []string) error {
	if r.config.IsCertified {
		return nil
	}
	_, self, _ := r.config.Member.Self()
	all := r.askAll(ctx, peers, r.config.Secret.Key)
	isMissing := func(w witness) bool { return w.pin.IsRequired && w.pin.Member != self }
	if !slices.ContainsFunc(all, isMissing) {
		return nil
	}
	err := errNoLogin
	if r.config.Authorize != nil {
		err = r.config.Authorize(ctx, self, r.config.Secret, r.confirmedKeys(ctx, all))
	}
	if err != nil {
		return fmt.Errorf("the cluster has not admitted a new peer key: %w", err)
	}
	return nil
}

// confirmedKeys returns those of the witnesses that most of the others pin, by address. Any process can listen at the
// address of a member that is down, and must not get the login.
func (r *Keyring) confirmedKeys(ctx context.Context, all []witness) map[string]peerkey.Key {
	confirmed := map[string]peerkey.Key{}
	for _, w := range all {
		var others []string
		for _, o := range all {
			if o.key != w.key {
				others = append(others, o.address)
			}
		}
		//mutant:true login-goes-to-any-responder
		if majorityOf(r.askAll(ctx, others, w.key)).Member != 0 {
			confirmed[w.address] = w.key
		}
	}
	return confirmed
}
