package devcluster

import (
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/certdir"
	"github.com/balsa-raft/balsa/internal/server/loader"
)

// CertsDir is the directory of the certificates, next to the members' data directories.
const CertsDir = "certs"

func (d *Cluster) certsDir() string { return filepath.Join(d.Dir, CertsDir) }

// configureTLS enables TLS for the members. On the first run it creates one certificate for all members, which share a
// host, and one for clients.
func (d *Cluster) configureTLS(configs []*loader.Server) error {
	made := &certdir.Generator{Dir: d.certsDir(), Days: 3650, Overwrite: true}
	path := func(name string) string { return filepath.Join(made.Dir, name) }
	if !certdir.Exists(path("client.crt")) {
		valid := time.Duration(made.Days) * certdir.Day
		err := made.Generate([]certs.Request{
			{CommonName: "member", Hosts: []string{"localhost", "127.0.0.1", "::1"}, Valid: valid},
			{CommonName: "client", Valid: valid},
		})
		if err != nil {
			return err
		}
	}
	for i := range configs {
		config := certs.Config{
			Cert: path("member.crt"), Key: path("member.key"), CA: path("ca.crt"), Logger: configs[i].Logger,
		}
		forClients, err := certs.Load(config)
		if err != nil {
			return err
		}
		config.Members = true
		forMembers, err := certs.Load(config)
		if err != nil {
			return err
		}
		configs[i].ClientTLS = forClients.Accept()
		configs[i].PeerTLS = &node.TLS{Accept: forMembers.Accept(), Dial: forMembers.Dial("")}
		for j, address := range configs[i].ListenClients {
			configs[i].ListenClients[j] = "https://" + address
		}
	}
	return nil
}

// Environment returns the variables with which balsa and etcdctl find their certificates.
func (d *Cluster) Environment() (all []string) {
	dataDir, err := filepath.Abs(d.certsDir())
	if err != nil {
		dataDir = d.certsDir()
	}
	for _, v := range [][2]string{{"CACERT", "ca.crt"}, {"CERT", "client.crt"}, {"KEY", "client.key"}} {
		all = append(all, "ETCDCTL_"+v[0]+"="+filepath.Join(dataDir, v[1]))
	}
	return all
}
