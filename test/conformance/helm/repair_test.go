package helm

import (
	"strings"
	"testing"
)

// TestRepair follows the chart's advice when all pods crash: after the first installation, and later with data.
func TestRepair(t *testing.T) {
	t.Parallel()
	api := startControlPlane(t)
	api.startControllers(t)
	k := startKubelet(t, api, "repair")
	const invalid = "settings.bcrypt-cost=invalid"
	failHelm := func(verb string) string {
		out, err := tool(t, api.env, "helm", verb, "balsa", chart, "-n", k.namespace, "--wait", "--timeout", "5s",
			"--set", invalid+",image.repository=balsa,shutdownQuorumWaitSeconds=5,tls.extraIPs={"+k.addresses()+"}")
		if err == nil {
			t.Fatalf("helm %s has succeeded with an invalid setting:\n%s", verb, out)
		}
		return out
	}
	failHelm("install")
	k.awaitField("statefulset", "replicas", 3)
	// The cause may have been outside of the chart, such as a missing Secret.
	if out := failHelm("upgrade"); strings.Contains(out, "delete statefulset") {
		t.Fatalf("an upgrade that changes no pod was rejected:\n%s", out)
	}
	repair(t, k)
	k.mustExec(0, "put", "key", "kept")

	failHelm("upgrade")
	k.kubectl("delete", "pod", "balsa-0", "balsa-1")
	k.awaitField("statefulset", "updatedReplicas", 3)
	repair(t, k)
	if got := k.mustExec(0, "get", "key"); got != "key\nkept\n" {
		t.Errorf("the repaired cluster has %q", got)
	}

	// There is no quorum, but the first new pod would form one with the server that is running.
	k.hold(0, 2)
	k.awaitField("statefulset", "availableReplicas", 0)
	k.mustHelm("upgrade", "--dry-run=server", "--set", "settings.bcrypt-cost=5")
}

func repair(t *testing.T, k *kubelet) {
	const valid = "settings.bcrypt-cost=4"
	if out, _ := k.helm("upgrade", "--set", valid); !strings.Contains(out, "delete statefulset balsa") {
		t.Fatalf("the upgrade does not say what to do:\n%s", out)
	}
	k.kubectl("delete", "statefulset", "balsa")
	k.kubectl("delete", "pod", "balsa-0", "balsa-1", "balsa-2") // no garbage collector runs
	k.mustHelm("upgrade", "--set", valid)
	k.wantVoters(3)
	if _, err := k.exec(0, "get", "key", "--user="); err == nil {
		t.Error("authentication is off")
	}
}
