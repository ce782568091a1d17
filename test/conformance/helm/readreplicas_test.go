package helm

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

func TestReadReplicaValues(t *testing.T) {
	t.Parallel()
	render := func(file string) string {
		return mustTool(t, nil, "helm", "template", "balsa", chart, "-s", "templates/"+file+".yaml",
			"--set", "image.repository=balsa,tls.existingSecret=x,serviceMonitor.enabled=true,backup.url=s3://b",
			"--set", "nodeSelector.site=east,priorityClassName=high,service.type=NodePort,persistence.storageClass=ssd",
			"--set", "readReplicas.count=2,readReplicas.nodeSelector.site=west,readReplicas.persistence.size=7Gi")
	}
	for file, patterns := range map[string]struct{ want, unwanted string }{
		"readreplicas": {`replicas: 2.*west.*preferredDuring.*s3://b.*512Mi.*ssd.*7Gi`,
			`east|high|NodePort|component: member|configMapRef`},
		"statefulset":    {`replicas: 3.*east.*requiredDuring.*10Gi`, `west|-replica`},
		"networkpolicy":  {`member, replica.*2380.*member, replica`, `component: member`},
		"servicemonitor": {`member, replica.*regex: replica.*replacement: replicas-`, `component: member`},
	} {
		got := render(file)
		matches := func(pattern string) bool { return regexp.MustCompile("(?s)" + pattern).MatchString(got) }
		if !matches(patterns.want) || matches(patterns.unwanted) {
			t.Errorf("%s does not fit %+v:\n%s", file, patterns, got)
		}
	}
}

func TestReadReplicas(t *testing.T) {
	t.Parallel()
	store := proctest.NewCluster(t, t.TempDir(), bin+"/balsa", "server")
	voter, replica := store.AddInitial(t, "voter")[0], store.Add(t, "replica")
	replica.Args = append(replica.Args, "--replica", "--join", voter.Client)
	api := startControlPlaneOn(t, func(t *testing.T, _, _ string) []string {
		store.Start(t)
		store.AwaitReady(t)
		return []string{"--etcd-servers=http://" + replica.Client}
	})
	for _, m := range store.Members {
		m.Restart(t)
		m.AwaitReady(t)
		await(t, "a consistent list", func() error { return api.call("GET", "/api/v1/namespaces", nil, nil) })
	}
	// The API server serves these from its cache only if Status has a recent version, and progress requests work.
	metrics := mustTool(t, api.env, "kubectl", "get", "--raw", "/metrics")
	if len(findAll(`^(apiserver_watch_cache_consistent_read_total).*success="true"`, metrics)) == 0 {
		t.Error("kube-apiserver has served no consistent list from its cache")
	}
	api.startControllers(t)
	t.Run("chart", func(t *testing.T) { testReadReplicas(t, startKubelet(t, api, "replicas")) })
}

// testReadReplicas takes the read replicas of a release with mTLS, authentication and backups through all operations.
func testReadReplicas(t *testing.T, k *kubelet) {
	k.mustHelm("install", "--set", "settings.bcrypt-cost=4,tls.clientAuth=true,tls.extraIPs={"+k.addresses()+"}",
		"--set", "backup.url=file:///backup,backup.existingClaim=shared,readReplicas.count=2")
	voter := k.pod(2) // a rollout would start with it
	k.mustExec(firstReplica, "put", "key", "kept")
	k.wantReplicas(2)
	checkPodCertificate(t, k, firstReplica, "balsa-replica")
	checkPodCertificate(t, k, firstReplica, "balsa-replica-0.balsa-replica-peers")
	if out, _ := k.exec(firstReplica, "get", "key", "--user=", "--password="); !strings.Contains(out, "denied") {
		t.Errorf("a read without a login returned %q", out)
	}

	k.hold(0)
	k.awaitField("pdb", "currentHealthy", 2)
	k.wantNoEviction(1)
	check(t, k.tryEviction(firstReplica))
	k.hold(firstReplica, firstReplica+1)
	await(t, "an eviction of a voter while the replicas are down", func() error { return k.tryEviction(1) })
	check(t, os.RemoveAll(k.volume(podName(firstReplica))))
	k.hold()
	k.wantReplicas(2)

	k.mustHelm("upgrade", "--set", "readReplicas.count=1") // revision 2
	k.wantReplicas(1)
	k.kubectl("wait", "pod/balsa-replica-1", "--for=delete", "--timeout="+timeout.String())
	k.mustHelm("upgrade", "--set", "readReplicas.count=2") // on the old volume
	k.wantReplicas(2)
	k.mustHelm("rollback", "2")
	k.wantReplicas(1)
	k.mustHelm("upgrade", "--set", "readReplicas.count=0")
	k.wantReplicas(0)
	k.kubectl("delete", "pod", "-l", "app.kubernetes.io/component=replica") // no garbage collector runs
	k.mustHelm("upgrade", "--set", "readReplicas.count=1")
	k.wantReplicas(1)
	if k.pod(2) != voter {
		t.Error("scaling the read replicas has restarted a voter")
	}
}

// wantReplicas checks that there are three voters and n read replicas, and that each of those serves the key.
func (k *kubelet) wantReplicas(n int) {
	k.t.Helper()
	for i := range n {
		if got := k.mustExec(firstReplica+i, "get", "key"); got != "key\nkept\n" {
			k.t.Errorf("%s has %q", podName(firstReplica+i), got)
		}
	}
	k.wantMembers(3, n)
}
