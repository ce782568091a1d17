package httpapi

import (
	"encoding/json"

	"github.com/balsa-raft/balsa/internal/server/member"
)

// peerMember is an element of /members, in etcd's format.
type peerMember struct {
	ID         uint64   `json:"id"`
	PeerURLs   []string `json:"peerURLs"`
	IsLearner  bool     `json:"isLearner,omitempty"`
	Name       string   `json:"name,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
}

// ServePeerPort makes the peer port serve /version and /members, as etcd's does.
//
// /members omits etcd's header X-Etcd-Cluster-ID. With it, an etcd that is set to join this cluster would start, and
// wait forever instead of failing.
func ServePeerPort(m *member.Member) {
	m.Node.Listener().HandleGet(func(path string) []byte {
		var document any
		switch path {
		case "/version":
			document = versionOf(&m.Config)
		case "/members":
			all := []peerMember{}
			for _, o := range m.Membership.Roster().Members {
				all = append(all, peerMember{o.ID, o.PeerURLs, o.IsLearner, o.Name, o.ClientURLs})
			}
			document = all
		default:
			return nil
		}
		body, _ := json.Marshal(document) // strings and numbers, so it cannot fail
		return body
	})
}
