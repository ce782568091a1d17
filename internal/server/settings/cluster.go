package settings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/raft"
)

// Joins reports whether the settings name a cluster that exists already.
func (s *Settings) Joins() bool { return s.Existing || len(s.JoinEndpoints) > 0 }

// IsAloneByDefault reports whether validation has made this server the whole InitialCluster.
func (s *Settings) IsAloneByDefault() bool { return s.isAloneByDefault }

// withCanonicalCluster returns a copy with every peer URL in canonical form, and with the defaults that depend on them.
func (s Settings) withCanonicalCluster() (_ *Settings, err error) {
	setDefault(&s.Token, DefaultToken)
	s.PeerURLs, err = canonicalURLs(s.PeerURLs)
	if err != nil {
		return &s, condition.Invalidf("the advertised peer URLs: %v", err)
	}
	s.InitialCluster = slices.Clone(s.InitialCluster)
	for i := range s.InitialCluster {
		m := &s.InitialCluster[i]
		m.PeerURLs, err = canonicalURLs(m.PeerURLs)
		if err != nil {
			return &s, condition.Invalidf("the initial member %s: %v", m.Name, err)
		}
	}
	if len(s.InitialCluster) == 0 && len(s.PeerURLs) > 0 && !s.Joins() {
		s.InitialCluster = []Member{{Name: s.Name, PeerURLs: s.PeerURLs}}
		s.isAloneByDefault = true
	}
	hasPeers := len(s.InitialCluster) > 1 || s.Joins()
	if u := s.UndialableURL(); u != "" && hasPeers {
		return &s, condition.Invalidf("a cluster of several members has the peer URL %q, %s", u, endpoint.Undialable)
	}
	if urls := s.ownURLs(); len(urls) > 0 {
		setDefault(&s.ListenPeer, etcdapi.PeerAddress(urls[0]))
	}
	return &s, nil
}

// ownURLs returns this server's peer URLs, if the settings have any.
func (s *Settings) ownURLs() []string {
	i := slices.IndexFunc(s.InitialCluster, func(m Member) bool { return m.Name == s.Name })
	if len(s.PeerURLs) > 0 || i < 0 {
		return s.PeerURLs
	}
	return s.InitialCluster[i].PeerURLs
}

// UndialableURL returns a peer URL that no other member could dial, or "".
func (s *Settings) UndialableURL() string {
	urls := slices.Clone(s.PeerURLs)
	for _, m := range s.InitialCluster {
		urls = append(urls, m.PeerURLs...)
	}
	for _, u := range urls {
		if !endpoint.IsDialable(u) {
			return u
		}
	}
	return ""
}

func canonicalURLs(in []string) (out []string, err error) {
	for _, s := range in {
		u, err := endpoint.InitialPeerURL(s)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(out, u) {
			out = append(out, u)
		}
	}
	return out, nil
}

// CheckInitialCluster validates InitialCluster, which only the first start needs. The text of its error completes a
// sentence that starts with the setting's name.
func (s *Settings) CheckInitialCluster() error {
	s, err := s.withCanonicalCluster()
	if u := s.UndialableURL(); err != nil && u != "" {
		return fmt.Errorf("needs a URL for each member, but one has %q, %s", u, endpoint.Undialable)
	}
	if err != nil {
		return err
	}
	if s.Joins() {
		return nil // the cluster knows this server by its peer URLs
	}
	i := slices.IndexFunc(s.InitialCluster, func(m Member) bool { return m.Name == s.Name })
	if i < 0 {
		example := "http://HOST:PORT"
		if len(s.PeerURLs) > 0 {
			example = s.PeerURLs[0]
		}
		return fmt.Errorf("does not name this member, %q: add %s=%s, or set --name to one of its members",
			s.Name, s.Name, example)
	}
	listed := s.InitialCluster[i].PeerURLs
	isUnlisted := func(u string) bool { return !containsURL(listed, u) }
	switch {
	case len(s.PeerURLs) == 0 || sameURLs(listed, s.PeerURLs):
		return nil
	case len(listed) > len(s.PeerURLs) && !slices.ContainsFunc(s.PeerURLs, isUnlisted):
		return fmt.Errorf("gives the name %q to %s, but this member advertises only %s: each member needs a "+
			"unique --name",
			s.Name, strings.Join(listed, " and "), strings.Join(s.PeerURLs, ","))
	}
	sorted := func(urls []string) string { return strings.Join(slices.Sorted(slices.Values(urls)), ",") }
	return fmt.Errorf("lists %s at %s, but --initial-advertise-peer-urls is %s: they must agree",
		s.Name, sorted(listed), sorted(s.PeerURLs))
}

func sameURLs(a, b []string) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(u string) bool { return !containsURL(b, u) })
}

func containsURL(all []string, peerURL string) bool {
	return slices.ContainsFunc(all, func(u string) bool { return sameHost(u) == sameHost(peerURL) })
}

// sameHost treats localhost as 127.0.0.1, which it is on every host.
func sameHost(peerURL string) string {
	if transport.IsSocket(transport.AddressOf(peerURL)) {
		return peerURL // localhost:1 and 127.0.0.1:1 are two files
	}
	return strings.Replace(peerURL, "//localhost:", "//127.0.0.1:", 1)
}

// InitialIdentity returns this server's identity as an initial member of a new cluster. All members derive the same IDs
// from the same settings.
func (s *Settings) InitialIdentity() (id Identity) {
	s, _ = s.withCanonicalCluster() // CheckInitialCluster reports the error
	for _, m := range s.InitialCluster {
		m.ID = cmp.Or(m.ID, etcdapi.MemberID(m.PeerURLs, s.Token))
		if m.Name == s.Name {
			id.ID = m.ID
		}
		id.Members = append(id.Members, m)
	}
	slices.SortFunc(id.Members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	var ids []uint64
	for _, m := range id.Members {
		ids = append(ids, m.ID)
	}
	id.ClusterID = cmp.Or(s.InitialClusterID, etcdapi.ClusterID(ids))
	return id
}

// RestoreConfig returns the configuration with which a restore makes this server an initial member of a new cluster.
func (s *Settings) RestoreConfig() (node.Config, error) {
	if s.Joins() {
		return node.Config{}, condition.Invalidf("a joining server gets its data from the cluster, so it cannot " +
			"also restore a backup: remove --join and --initial-cluster-state existing")
	}
	if err := s.CheckInitialCluster(); err != nil {
		return node.Config{}, condition.Invalidf("the initial cluster %v", err)
	}
	return s.BootstrapConfig(s.InitialIdentity()), nil
}

// OtherPeerURLs returns the peer URLs of the initial cluster without those of this server.
func (s *Settings) OtherPeerURLs() (others []string) {
	for _, m := range s.InitialCluster {
		for _, u := range m.PeerURLs {
			if !containsURL(s.PeerURLs, u) {
				others = append(others, u)
			}
		}
	}
	return others
}

// MemberList returns InitialCluster for a survey of the peers.
func (s *Settings) MemberList() survey.List {
	id := s.InitialIdentity()
	list := survey.List{Clusters: []uint64{id.Cluster(), id.ClusterID}, Addresses: etcdapi.PeerAddresses(s.PeerURLs)}
	for _, m := range id.Members {
		list.Initial = append(list.Initial, survey.Initial{
			ID: raft.NodeID(m.ID), Name: m.Name, Addresses: etcdapi.PeerAddresses(m.PeerURLs),
		})
	}
	return list
}
