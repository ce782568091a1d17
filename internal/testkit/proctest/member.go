package proctest

import (
	"path/filepath"
	"strings"
)

// Ready is what a server logs once it serves clients.
const Ready = "ready to serve client requests"

// Member is a server of Balsa or etcd in a new cluster. Its addresses are host:port, without TLS.
type Member struct {
	Name, Client, Peer string
}

// Flags returns the flags that start the member. Its data directory is in dir.
func (m Member) Flags(dir string, cluster []Member) []string {
	var initial []string
	for _, other := range cluster {
		initial = append(initial, other.Name+"=http://"+other.Peer)
	}
	return []string{
		"--name", m.Name, "--data-dir", filepath.Join(dir, m.Name),
		"--listen-client-urls", "http://" + m.Client, "--advertise-client-urls", "http://" + m.Client,
		"--listen-peer-urls", "http://" + m.Peer, "--initial-advertise-peer-urls", "http://" + m.Peer,
		"--initial-cluster", strings.Join(initial, ","),
	}
}
