package instance

import (
	"crypto/tls"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// PeerKeys is what the start has found out about peer keys: see peerkey.Settings. It may be zero.
type PeerKeys struct {
	Secret     *peerkey.Secret
	IsDemanded bool
	Authorize  peerkey.Authorizer
}

// WithoutStore returns the settings of a member that does not run.
func (k PeerKeys) WithoutStore() *peerkey.Settings {
	if k.Secret == nil {
		k.Secret = peerkey.NewSecret(peerkey.NewSeed())
	}
	never := func() bool { return false }
	return &peerkey.Settings{
		Secret: k.Secret, IsDemanded: k.IsDemanded, Authorize: k.Authorize, IsAuthOn: never, MayAuthBeOn: never,
	}
}

// peerKeySettings returns the settings of the member that replicates st.
func (r *run) peerKeySettings(st part.Store) *peerkey.Settings {
	changed := make(chan struct{}, 1)
	st.NotifyAuth(changed)
	settings := r.peerKeys.WithoutStore()
	settings.NeedsClientCert = r.verifyingClientTLS() != nil
	settings.IsAuthOn = func() bool { return st.Auth().Enabled() }
	settings.AuthChanged, settings.MayAuthBeOn = changed, r.Preview.ShowsAuth
	isCertified := (*transport.TLS)(r.PeerTLS).IsStrict()
	r.IsPeerKeyDue = func() bool { return !isCertified && (settings.NeedsClientCert || settings.IsAuthOn()) }
	return settings
}

// verifyingClientTLS returns nil unless clients need a certificate.
func (r *run) verifyingClientTLS() *tls.Config {
	if r.ClientTLS == nil || !r.requiresClientCert() {
		return nil
	}
	return r.ClientTLS
}

// NeedsPeerKey reports whether clients must authenticate, and peers need no certificate.
func (s *Server) NeedsPeerKey() bool { return s.run.IsPeerKeyDue != nil && s.run.IsPeerKeyDue() }
