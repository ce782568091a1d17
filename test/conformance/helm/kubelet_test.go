package helm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// Pods are numbered: first the voters, then the read replicas. Those need Kubernetes' own controllers.
const (
	firstReplica = 9
	podsMax      = firstReplica + 10
)

// kubelet runs the StatefulSet, the Jobs and the client Service of the release "balsa" in one namespace.
type kubelet struct {
	t                      *testing.T
	api                    *controlPlane
	namespace, subnet, dir string
	logs                   [podsMax]proctest.Buffer
	hookLog                proctest.Buffer
	ready                  [podsMax]atomic.Bool
	running                sync.WaitGroup
	jobs                   map[string]context.CancelFunc // by UID; those that were started
	status                 string                        // the last status that was reported for the StatefulSet

	mu   sync.Mutex
	pods [podsMax]*pod
	held [podsMax]bool // these pods are not scheduled
}

type pod struct {
	name, ip string
	spec     podSpec
	template string        // the JSON that the pod was created from
	grace    time.Duration // between SIGTERM and SIGKILL; zero for that of command

	terminate func() // sends SIGTERM
	stop      func() // also waits
	exited    atomic.Bool
}

type workload struct {
	Metadata struct {
		Name, UID  string
		Generation int
	}
	Spec struct {
		Replicas, BackoffLimit int
		Template               json.RawMessage
	}
}

func startKubelet(t *testing.T, api *controlPlane, namespace string) *kubelet {
	k := &kubelet{t: t, api: api, namespace: namespace, subnet: reserveSubnet(t), dir: t.TempDir(),
		jobs: map[string]context.CancelFunc{}}
	check(t, api.call("POST", "/api/v1/namespaces", object{"metadata": object{"name": namespace,
		"labels": object{"pod-security.kubernetes.io/enforce": "restricted"}}}, nil))
	showOnFailure(t, "hooks", &k.hookLog)
	for _, i := range usedPods {
		showOnFailure(t, podName(i), &k.logs[i])
	}
	service, err := net.Listen("tcp", k.serviceIP()+":24379")
	check(t, err)
	t.Cleanup(func() { service.Close(); k.running.Wait() })
	k.running.Go(func() { k.proxy(service) })
	syncMembers := k.syncStatefulSet
	if api.hasControllers {
		syncMembers = k.syncPods
	}
	k.running.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(200 * time.Millisecond) {
			if err := errors.Join(syncMembers(), k.syncJobs()); err != nil && t.Context().Err() == nil {
				t.Error(err)
				return
			}
		}
	})
	return k
}

// usedPods are those that any test starts.
var usedPods = []int{0, 1, 2, 3, 4, firstReplica, firstReplica + 1}

func podName(i int) string {
	if i >= firstReplica {
		return fmt.Sprintf("balsa-replica-%d", i-firstReplica)
	}
	return fmt.Sprintf("balsa-%d", i)
}

func podNumber(name string) int {
	ordinal := int(name[len(name)-1] - '0')
	if strings.HasPrefix(name, "balsa-replica-") {
		return firstReplica + ordinal
	}
	return ordinal
}

func (k *kubelet) podIP(i int) string       { return fmt.Sprint(k.subnet, 10+i) }
func (k *kubelet) serviceIP() string        { return k.subnet + "100" }
func (k *kubelet) serviceHost() string      { return "balsa." + k.namespace + ".svc.cluster.local" }
func (k *kubelet) volume(pod string) string { return filepath.Join(k.dir, pod) }

func (k *kubelet) path(group, resource string) string {
	return group + "/namespaces/" + k.namespace + "/" + resource
}

// proxy connects each client of the Service to a pod that is ready.
func (k *kubelet) proxy(l net.Listener) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer client.Close()
			for _, i := range rand.Perm(firstReplica) {
				if !k.ready[i].Load() {
					continue
				}
				if server, err := net.Dial("tcp", k.podIP(i)+":24379"); err == nil {
					go func() { io.Copy(server, client); server.Close() }()
					io.Copy(client, server)
				}
				return
			}
		}()
	}
}

func (k *kubelet) syncStatefulSet() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var set workload
	path := k.path("/apis/apps/v1", "statefulsets/balsa")
	if err := k.api.call("GET", path, nil, &set); err != nil && !errors.Is(err, errNotFound) {
		return err
	}
	ready, updated, outdated := 0, 0, -1
	for i, p := range k.pods {
		switch wanted := i < set.Spec.Replicas && !k.held[i]; {
		case p == nil && wanted:
			if err := k.createPod(i, set.Spec.Template); err != nil {
				return err
			}
		case p != nil && !wanted:
			k.deletePod(i)
		case p != nil:
			c := p.spec.Containers[0]
			k.ready[i].Store(c.probe(c.ReadinessProbe, p.ip) == nil)
			if k.ready[i].Load() {
				ready++
			}
			if p.template == string(set.Spec.Template) {
				updated++
			} else {
				outdated = i
			}
		}
	}
	if outdated >= 0 && ready == set.Spec.Replicas {
		k.deletePod(outdated)
	}
	status := object{"observedGeneration": set.Metadata.Generation, "replicas": set.Spec.Replicas,
		"readyReplicas": ready, "availableReplicas": ready, "currentReplicas": updated, "updatedReplicas": updated}
	if text := fmt.Sprint(set.Metadata.UID, status); set.Metadata.UID != "" && text != k.status {
		k.status = text
		if err := k.api.call("PATCH", path+"/status", object{"status": status}, nil); !errors.Is(err, errNotFound) {
			return err
		}
	}
	return nil
}

// admit returns the pod of a template, if the API server's validation and Pod Security admission accept it.
func (k *kubelet) admit(name string, template json.RawMessage, claim string) (*pod, error) {
	var typed struct{ Spec podSpec }
	var raw struct{ Spec object }
	if err := errors.Join(json.Unmarshal(template, &typed), json.Unmarshal(template, &raw)); err != nil {
		return nil, err
	}
	if claim != "" {
		volumes, _ := raw.Spec["volumes"].([]any)
		data := object{"name": "data", "persistentVolumeClaim": object{"claimName": claim}}
		raw.Spec["volumes"] = append(volumes, data)
	}
	return &pod{name: name, spec: typed.Spec, template: string(template)}, k.api.call("POST",
		k.path("/api/v1", "pods?dryRun=All"), object{"metadata": object{"name": name}, "spec": raw.Spec}, nil)
}

func (k *kubelet) createPod(i int, template json.RawMessage) error {
	claim := "data-" + podName(i)
	p, err := k.admit(podName(i), template, claim)
	if err != nil {
		return err
	}
	err = k.api.call("POST", k.path("/api/v1", "persistentvolumeclaims"), object{"metadata": object{"name": claim},
		"spec": object{"accessModes": []string{"ReadWriteOnce"}, "resources": object{"requests": object{"storage": 1}}},
	}, nil)
	if err != nil && !strings.Contains(err.Error(), "AlreadyExists") {
		return err
	}
	k.startPod(i, p)
	return nil
}

func (k *kubelet) startPod(i int, p *pod) {
	ctx, cancel := context.WithCancel(k.t.Context())
	done := make(chan struct{})
	p.ip, p.terminate, p.stop = k.podIP(i), cancel, func() { cancel(); <-done }
	k.pods[i] = p
	k.running.Go(func() {
		defer close(done)
		defer p.exited.Store(true)
		for ctx.Err() == nil && k.run(ctx, p, p.spec.InitContainers, &k.logs[i]) != nil {
			time.Sleep(200 * time.Millisecond)
		}
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			k.run(ctx, p, p.spec.Containers, &k.logs[i])
		}
	})
}

func (k *kubelet) deletePod(i int) {
	k.ready[i].Store(false)
	if k.pods[i] != nil {
		k.pods[i].stop()
		k.pods[i] = nil
	}
}

// hold deletes pods, and keeps them from being scheduled. It releases all others.
func (k *kubelet) hold(ordinals ...int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for i := range k.held {
		if k.held[i] = slices.Contains(ordinals, i); k.held[i] && k.pods[i] != nil {
			k.pods[i].terminate() // all at once, or each would wait for the quorum in turn
		}
	}
	for _, i := range ordinals {
		k.deletePod(i)
	}
}

func (k *kubelet) pod(i int) *pod {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.pods[i]
}

// run runs containers one after another, until one fails.
func (k *kubelet) run(ctx context.Context, p *pod, containers []container, log io.Writer) error {
	for _, c := range containers {
		cmd, err := k.process(ctx, p, c, slices.Concat(c.Command, c.Args))
		if err == nil {
			cmd.Stdout, cmd.Stderr = log, log
			err = cmd.Run()
		}
		if err != nil {
			fmt.Fprintf(log, "container of %s failed: %v\n", p.name, err)
			return err
		}
	}
	return nil
}

func (k *kubelet) syncJobs() error {
	var jobs struct{ Items []workload }
	if err := k.api.call("GET", k.path("/apis/batch/v1", "jobs"), nil, &jobs); err != nil {
		return err
	}
	for uid, stop := range k.jobs {
		if !slices.ContainsFunc(jobs.Items, func(job workload) bool { return job.Metadata.UID == uid }) {
			stop() // or a deleted Job would report its result as that of its successor
		}
	}
	for _, job := range jobs.Items {
		if k.jobs[job.Metadata.UID] != nil {
			continue
		}
		ctx, stop := context.WithCancel(k.t.Context())
		k.jobs[job.Metadata.UID] = stop
		p, err := k.admit(job.Metadata.Name, job.Spec.Template, "")
		if err != nil {
			return err
		}
		k.running.Go(func() { k.runJob(ctx, p, job.Spec.BackoffLimit) })
	}
	return nil
}

func (k *kubelet) runJob(ctx context.Context, p *pod, retries int) {
	containers := slices.Concat(p.spec.InitContainers, p.spec.Containers)
	err := k.run(ctx, p, containers, &k.hookLog)
	for i := 0; i < retries && err != nil && ctx.Err() == nil; i++ {
		time.Sleep(time.Second << i)
		err = k.run(ctx, p, containers, &k.hookLog)
	}
	if ctx.Err() != nil {
		return
	}
	now := time.Now().UTC().Format(time.RFC3339)
	condition := func(kind string) object { return object{"type": kind, "status": "True"} }
	status := object{"startTime": now, "completionTime": now, "succeeded": 1,
		"conditions": []object{condition("SuccessCriteriaMet"), condition("Complete")}}
	if err != nil {
		status = object{"startTime": now, "failed": 1,
			"conditions": []object{condition("FailureTarget"), condition("Failed")}}
	}
	err = k.api.call("PATCH", k.path("/apis/batch/v1", "jobs/"+p.name+"/status"), object{"status": status}, nil)
	if err != nil && ctx.Err() == nil {
		k.t.Error(err)
	}
}
