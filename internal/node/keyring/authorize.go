package keyring

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

var errNoLogin = errors.New("this server has no way to log in: replace the member with \"balsa members replace\"")

// Authorize has the cluster pin this member's key, if the replacement of its data directory needs that. A directory
// that still has its key needs nothing. peers has the addresses of the servers that list the member.
func (r *Keyring) Authorize(ctx context.Context, peers []string) error {
	if r.config.IsCertified {
		return nil
	}
	_, self, _ := r.config.Member.Self()
	own := r.config.Secret.Key
	all := r.askAll(ctx, peers, own)
	isMissing := func(w witness) bool { return w.pin.IsRequired && w.pin.Member != self }
	if !slices.ContainsFunc(all, isMissing) {
		return nil
	}
	err := errNoLogin
	if r.config.Authorize != nil {
		err = r.config.Authorize(ctx, self, own, r.confirmedAddresses(ctx, all))
	}
	if err != nil {
		return fmt.Errorf("clients must authenticate, so only root can admit a new data directory: %w", err)
	}
	return nil
}

// confirmedAddresses returns those of the witnesses whose keys most of the others pin. Any process can listen at the
// address of a member that is down, and must not get the login.
func (r *Keyring) confirmedAddresses(ctx context.Context, all []witness) (confirmed []string) {
	for _, w := range all {
		var others []string
		for _, o := range all {
			if o.key != w.key {
				others = append(others, o.address)
			}
		}
		//mutant:true login-goes-to-any-responder
		if majorityOf(r.askAll(ctx, others, w.key)).Member != 0 {
			confirmed = append(confirmed, w.address)
		}
	}
	return confirmed
}
