package manual

import (
	"os"
	"sync/atomic"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// covered are the pages of docs/operate on which each sh block must be run or skipped.
var covered = []string{"install", "deploy", "tls", "auth", "membership", "backup", "restore", "disaster-recovery",
	"migrate-from-etcd", "upgrade", "zones"}

// skipped has the reason for each block that this package does not run.
var skipped = map[blockID]string{
	{"install", "With go install", 0}:              ".ci/modules runs it",
	{"install", "Build from source", 0}:            ".ci/modules runs it",
	{"install", "Install a deb or rpm package", 0}: ".ci/release runs it",
	{"install", "Release image", 0}:                "needs Docker and a registry",
	{"install", "Dockerfile image", 0}:             "needs Docker",
	{"deploy", "Docker and Docker Compose", 0}:     "needs Docker",
	{"deploy", "Kubernetes", 0}:                    "needs a Kubernetes cluster",

	{"install", "Upgrade or remove the package", 0}:    inGuest,
	{"install", "Divert etcd's binary", 0}:             inGuest,
	{"install", "Divert etcd's binary", 1}:             inGuest,
	{"install", "Move the member to balsa.service", 1}: inGuest,
	{"install", "Purge etcd-server", 0}:                inGuest,
	{"install", "Roll back to Debian's etcd", 0}:       inGuest,
	{"install", "Roll back to Debian's etcd", 1}:       inGuest,
	{"install", "Roll back to Debian's etcd", 2}:       inGuest,
	{"deploy", "Move the data to another disk", 1}:     inGuest,
	{"deploy", "Restore a snapshot under systemd", 0}:  inGuest,
}

const inGuest = "test/conformance/guest runs it"

var procedures = map[string]func(*cluster){
	"replica":           addReplica,
	"switchover":        switchSites,
	"third-site":        thirdSite,
	"deploy":            deploy,
	"tls":               bootstrapWithTLS,
	"tls-rolling":       enableTLS,
	"auth":              enableAuth,
	"add-member":        addAndRemoveMember,
	"replace-member":    replaceAndMoveMember,
	"replace-host":      replaceLostHost,
	"restore-snapshot":  restoreSnapshot,
	"restore-replicas":  restoreWithReplicas,
	"restore-archive":   restoreArchive,
	"disaster-recovery": recoverFromQuorumLoss,
	"takeover":          takeOver,
	"abort-takeover":    abortTakeover,
	"rehearse-takeover": rehearseTakeover,
	"migrate":           migrateAndRollBack,
	"upgrade":           upgrade,
}

func TestMain(m *testing.M) {
	defer proctest.Cleanup()
	m.Run()
}

func TestManual(t *testing.T) {
	m := readManual(t)
	var completed atomic.Int64
	t.Cleanup(func() {
		// A procedure that has failed, or that -run excludes, leaves blocks unused.
		if int(completed.Load()) == len(procedures) {
			m.checkCoverage(t)
		}
	})
	for name, procedure := range procedures {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			procedure(newCluster(t, m))
			completed.Add(1)
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}
