// Package precheck is the logic of "balsa migrate check". From what a running etcd cluster has reported, and from one
// member's settings and files, it finds what blocks a migration, and plans the order of the restarts.
package precheck

import "github.com/balsa-raft/balsa/internal/server/loader"

// Load loads the settings of the member on this host.
type Load func() (_ *loader.Server, warnings []string, _ error)

// Run judges the cluster and, unless load is nil, this host's member. It changes nothing.
func Run(cluster Cluster, load Load) *Report {
	r := assess(cluster)
	if load == nil {
		r.note("settings", `no member's settings and files were checked: on each host, pass etcd's flags after "--", `+
			`or --config-file`)
		r.checkOpenCalls(cluster.OpenCalls, nil)
		return r
	}
	server, warnings, err := load()
	if err != nil {
		r.block("settings", "Balsa would not start: %v", err)
		return r
	}
	for _, text := range warnings {
		r.note("settings", "%s", text)
	}
	r.checkStart(server, cluster)
	r.checkOpenCalls(cluster.OpenCalls, server.AuthOpenCalls)
	return r
}
