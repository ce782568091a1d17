package helm

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// startControllers runs Kubernetes' own controllers for StatefulSets and disruption budgets.
func (c *controlPlane) startControllers(t *testing.T) {
	c.hasControllers = true
	background(t, filepath.Join(tools, "kube-controller-manager"), "--controllers=statefulset,disruption",
		"--kubeconfig="+strings.TrimPrefix(c.env[0], "KUBECONFIG="), "--leader-elect=false", "--secure-port=0")
}

type podObject struct {
	Metadata struct{ Name, DeletionTimestamp string }
	Spec     podSpec
}

// syncPods stands in for the scheduler and the kubelet, for the pods that the StatefulSet controller has created.
func (k *kubelet) syncPods() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var pods struct{ Items []podObject }
	err := k.api.call("GET", k.path("/api/v1", "pods"), nil, &pods)
	for _, o := range pods.Items {
		if synced := k.syncPod(o); !errors.Is(synced, errNotFound) {
			err = errors.Join(err, synced)
		}
	}
	return err
}

func (k *kubelet) syncPod(o podObject) error {
	name, isDeleted := o.Metadata.Name, o.Metadata.DeletionTimestamp != ""
	i, path := podNumber(name), k.path("/api/v1", "pods/"+name)
	switch p := k.pods[i]; {
	case isDeleted && (p == nil || p.exited.Load()):
		k.deletePod(i)
		return k.api.call("DELETE", path+"?gracePeriodSeconds=0", nil, nil)
	case isDeleted:
		p.terminate()
	case o.Spec.NodeName == "": // the deletion of an unbound pod has no grace period
		return k.api.call("POST", path+"/binding",
			object{"metadata": object{"name": name}, "target": object{"name": name}}, nil)
	case p == nil && !k.held[i]:
		grace := time.Duration(o.Spec.TerminationGracePeriodSeconds) * time.Second
		k.startPod(i, &pod{name: name, spec: o.Spec, grace: min(grace, timeout)})
	}
	c, ready := o.Spec.Containers[0], "False"
	if k.ready[i].Store(c.probe(c.ReadinessProbe, k.podIP(i)) == nil); k.ready[i].Load() {
		ready = "True"
	}
	container := object{"name": "balsa", "started": c.probe(c.LivenessProbe, k.podIP(i)) == nil}
	return k.api.call("PATCH", path+"/status", object{"status": object{
		"phase": "Running", "conditions": []object{{"type": "Ready", "status": ready}},
		"containerStatuses": []object{container},
	}}, nil)
}
