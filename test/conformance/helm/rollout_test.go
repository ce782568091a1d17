package helm

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// releasedCommit is 0.5.0, the last release whose members stop at once.
const releasedCommit = "7388323"

// TestRollout upgrades the released manifests under Kubernetes' own controllers, and then disrupts the pods.
func TestRollout(t *testing.T) {
	t.Parallel()
	api, released := startControlPlane(t), t.TempDir()
	api.startControllers(t)
	check(t, exec.Command("sh", "-c", `git -C ../../.. archive "$0" deploy | tar -xC "$1"`,
		releasedCommit, released).Run())
	t.Run("chart", func(t *testing.T) {
		t.Parallel()
		k := startKubelet(t, api, "chart")
		mustTool(t, api.env, "helm", "install", "balsa", released+"/deploy/helm/balsa", "-n", k.namespace,
			"--set", "image.repository=balsa,settings.bcrypt-cost=4,tls.extraIPs={"+k.addresses()+"}")
		k.hold(0)
		k.awaitField("statefulset", "readyReplicas", 2)
		if out, _ := k.helm("upgrade"); !strings.Contains(out, "could lose the quorum") {
			t.Fatalf("the upgrade was not rejected while a pod was down:\n%s", out)
		}
		k.hold()
		k.awaitRollout()
		k.mustHelm("upgrade")
		disrupt(t, k)
		k.mustHelm("upgrade", "--set", "replicas=2")
		k.awaitField("pdb", "expectedPods", 2)
		k.wantNoEviction(0)
	})
	t.Run("plain", func(t *testing.T) {
		t.Parallel()
		k := startKubelet(t, api, "plain")
		k.kubectl("apply", "-k", released+"/deploy/kubernetes")
		k.awaitRollout()
		k.kubectl("apply", "-k", deployDir+"/kubernetes")
		disrupt(t, k)
		k.mustExec(0, "members", "remove", "--if-exists", "balsa-2")
		k.kubectl("scale", "statefulset/balsa", "--replicas=2")
		k.awaitField("pdb", "expectedPods", 2)
		k.wantNoEviction(0)
	})
}

// disrupt starts a rollout and a drain while one of three pods is down. Then it stops and starts all pods.
func disrupt(t *testing.T, k *kubelet) {
	k.awaitRollout()
	await(t, "an eviction from a healthy cluster", func() error { return k.tryEviction(1) })
	k.hold(0)
	k.awaitField("pdb", "currentHealthy", 2)
	k.wantNoEviction(1)

	needed := []*pod{k.pod(1), k.pod(2)}
	k.kubectl("rollout", "restart", "statefulset/balsa")
	k.kubectl("wait", "pod/balsa-2", "--for=jsonpath={.metadata.deletionTimestamp}", "--timeout="+timeout.String())
	// A member that finds no quorum stops after ten seconds.
	for start := time.Now(); time.Since(start) < 15*time.Second; time.Sleep(time.Second) {
		k.mustExec(1, "put", "key", "kept")
		k.wantNoEviction(1)
		if needed[0].exited.Load() || needed[1].exited.Load() {
			t.Fatal("the rollout has stopped a member that the quorum needed")
		}
	}
	k.hold()
	k.awaitRollout()

	k.kubectl("scale", "statefulset/balsa", "--replicas=0")
	k.kubectl("wait", "pod/balsa-0", "pod/balsa-1", "pod/balsa-2", "--for=delete", "--timeout=1m")
	k.kubectl("scale", "statefulset/balsa", "--replicas=3")
	k.awaitRollout()
	if got := k.mustExec(0, "get", "key"); got != "key\nkept\n" {
		t.Errorf("the restarted cluster has %q", got)
	}
}

func (k *kubelet) awaitRollout() {
	k.t.Helper()
	k.kubectl("rollout", "status", "statefulset/balsa", "--timeout="+timeout.String())
}

// awaitField waits for a number in the status of an object.
func (k *kubelet) awaitField(kind, field string, want int) {
	k.t.Helper()
	k.kubectl("wait", kind+"/balsa", fmt.Sprintf("--for=jsonpath={.status.%s}=%d", field, want),
		"--timeout="+timeout.String())
}

// tryEviction is a dry run of what "kubectl drain" does.
func (k *kubelet) tryEviction(i int) error {
	return k.api.call("POST", k.path("/api/v1", "pods/"+podName(i)+"/eviction?dryRun=All"),
		object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": podName(i)}}, nil)
}

func (k *kubelet) wantNoEviction(i int) {
	k.t.Helper()
	if err := k.tryEviction(i); err == nil || !strings.Contains(err.Error(), "disruption budget") {
		k.t.Fatal(errors.Join(fmt.Errorf("the budget does not protect %s", podName(i)), err))
	}
}
