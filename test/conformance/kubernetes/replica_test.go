package kubernetes

import (
	"context"
	"net/url"
	"os/exec"
	"slices"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestAPIServerOnReplica runs a real kube-apiserver whose only endpoint is a replica. One watch outlives all faults.
func TestAPIServerOnReplica(t *testing.T) {
	useEnvtestAssets(t)
	voters, replicas := startTwoSites(t)
	client := startAPIServer(t, replicas[0])
	ctx, cancel := context.WithTimeout(t.Context(), 5*patience)
	defer cancel()
	events, err := client.Watch(ctx, metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer events.Stop()

	restart := func(members ...*proctest.Member) {
		for _, m := range members {
			m.Restart(t)
			m.AwaitReady(t)
		}
	}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"the start", func() {}},
		{"a crash of each voter", func() { restart(voters...) }},
		{"a switchover", func() { setVoters(t, replicas[0], "r0,r1,r2") }},
		{"the switch back", func() { setVoters(t, replicas[0], "v0,v1,v2") }},
		{"a crash of the replica", func() { restart(replicas[0]) }},
	} {
		t.Log("after", step.name)
		step.run()
		checkLifeCycle(t, client)
		expectLifeCycleEvents(t, events)
	}
}

func startTwoSites(t *testing.T) (voters, replicas []*proctest.Member) {
	c := proctest.NewCluster(t, t.TempDir(), program, "server")
	voters = c.AddInitial(t, "v0", "v1", "v2")
	c.Start(t)
	c.AwaitReady(t)
	for _, name := range []string{"r0", "r1", "r2"} {
		m := c.Add(t, name)
		m.Args = slices.Concat(m.Args, []string{
			"--replica", "--join", voters[0].Client, "--initial-advertise-peer-urls", m.Peer,
		})
		m.Start(t)
		m.AwaitReady(t)
		replicas = append(replicas, m)
	}
	return voters, replicas
}

// setVoters repeats the command, which is rejected while a member that has restarted is catching up.
func setVoters(t *testing.T, at *proctest.Member, names string) {
	at.AwaitResponse(t, func() error {
		cmd := exec.Command(program, "members", "voters", names, "--endpoints", at.Client)
		cmd.Stderr = t.Output()
		return cmd.Run()
	})
}

// startAPIServer returns a client for widgets.
func startAPIServer(t *testing.T, store *proctest.Member) dynamic.ResourceInterface {
	api := &envtest.APIServer{
		EtcdURL: &url.URL{Scheme: "http", Host: store.Client}, StartTimeout: 3 * patience, StopTimeout: patience,
	}
	advertiseLoopback(api)
	if err := api.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := api.Stop(); err != nil {
			t.Error(err)
		}
	})
	plane := envtest.ControlPlane{APIServer: api}
	admin, err := plane.AddUser(envtest.User{Name: "admin", Groups: []string{"system:masters"}}, &rest.Config{QPS: -1})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := envtest.InstallCRDs(admin.Config(), envtest.CRDInstallOptions{
		CRDs: []*apiextensionsv1.CustomResourceDefinition{widgetDefinition()}, MaxTime: patience,
	}); err != nil {
		t.Fatal(err)
	}
	return dynamic.NewForConfigOrDie(admin.Config()).Resource(widgets).Namespace("default")
}
