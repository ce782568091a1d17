// Package deployers replays what deployment tools do with etcd: their settings, their tests of the data directory, and
// the commands whose output they parse. It has only tests, and runs none of these tools. docs/operate/deployers.md has
// the results.
//
// Each replay runs twice: on etcd 3.7, which shows that it is valid, and with etcd, etcdctl and etcdutl as links to
// Balsa, as in the release image. Where a tool links etcd's Go packages, the real etcdctl and etcdutl take their place
// in both runs.
//
//	go test ./deployers -run TestDeployers/kubespray/balsa
package deployers
