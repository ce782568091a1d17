package helm

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// helm runs a command on the release, and waits until its pods are ready.
func (k *kubelet) helm(verb string, args ...string) (string, error) {
	all := []string{verb, "balsa"}
	if verb == "install" || verb == "upgrade" {
		all = append(all, chart, "--set", "image.repository=balsa")
	}
	if verb == "upgrade" {
		all = append(all, "--reuse-values")
	}
	return tool(k.t, k.api.env, "helm",
		slices.Concat(all, args, []string{"-n", k.namespace, "--wait", "--timeout", timeout.String()})...)
}

func (k *kubelet) mustHelm(verb string, args ...string) {
	k.t.Helper()
	start := time.Now()
	_, err := k.helm(verb, args...)
	check(k.t, err)
	k.t.Logf("helm %s %s: %v", verb, args, time.Since(start).Round(time.Millisecond))
}

func (k *kubelet) kubectl(args ...string) string {
	k.t.Helper()
	return mustTool(k.t, k.api.env, "kubectl", append(args, "-n", k.namespace)...)
}

// addresses are the IP addresses that stand for the Service and the first pods.
func (k *kubelet) addresses() string {
	all := []string{k.serviceIP()}
	for _, i := range usedPods {
		all = append(all, k.podIP(i))
	}
	return strings.Join(all, ",")
}

// exec runs balsa in a pod, as "kubectl exec" does.
func (k *kubelet) exec(i int, args ...string) (string, error) {
	p := k.pod(i)
	if p == nil {
		return "", fmt.Errorf("pod %d does not exist", i)
	}
	cmd, err := k.process(k.t.Context(), p, p.spec.Containers[0], append([]string{"balsa"}, args...))
	if err != nil {
		return "", err
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("balsa %s in %s: %w\n%s", args, p.name, err, out)
	}
	return string(out), err
}

// mustExec retries, because the cluster may briefly have no leader.
func (k *kubelet) mustExec(i int, args ...string) (out string) {
	k.t.Helper()
	await(k.t, "a command", func() (err error) {
		out, err = k.exec(i, args...)
		return err
	})
	return out
}

// wantVoters checks that the members are the first n pods, and that all of them vote.
func (k *kubelet) wantVoters(n int) {
	k.t.Helper()
	k.wantMembers(n, 0)
}

func (k *kubelet) wantMembers(voters, replicas int) {
	k.t.Helper()
	var list struct {
		Members []struct {
			PeerURLs  []string
			IsLearner bool
		}
	}
	check(k.t, json.Unmarshal([]byte(k.mustExec(0, "members", "-w", "json")), &list))
	var got, want []string
	for _, m := range list.Members {
		got = append(got, fmt.Sprint(m.PeerURLs, m.IsLearner))
	}
	for i := range voters {
		want = append(want, fmt.Sprintf("[https://%s:24380] false", k.podIP(i)))
	}
	for i := range replicas {
		want = append(want, fmt.Sprintf("[https://%s:24380] true", k.podIP(firstReplica+i)))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		k.t.Fatalf("the members are %q, want %q", got, want)
	}
}

// awaitFailure waits for a text in what a pod logs after the first skip bytes. The pod must not become ready.
func (k *kubelet) awaitFailure(i, skip int, text string) {
	k.t.Helper()
	await(k.t, podName(i), func() error {
		if k.ready[i].Load() {
			k.t.Fatalf("%s serves clients, want it to log %q", podName(i), text)
		}
		if !strings.Contains(k.logs[i].String()[skip:], text) {
			return fmt.Errorf("its log lacks %q", text)
		}
		return nil
	})
}

// application is a client of the Service. It verifies the Service's host name with the CA that the chart publishes.
type application struct {
	call func(path, token string, request, response any) error

	mu      sync.Mutex
	acked   []string
	lastErr error
}

func newApplication(k *kubelet) *application {
	ca, err := k.configMap("balsa-ca")
	check(k.t, err)
	client := httpsClient([]byte(ca["ca.crt"]), k.serviceHost())
	client.Timeout = 3 * time.Second
	return &application{call: func(path, token string, request, response any) error {
		return callJSON(client, "POST", "https://"+k.serviceIP()+":24379/v3/"+path, token, request, response)
	}}
}

func (a *application) login(t *testing.T, user, password string) string {
	var r struct{ Token string }
	await(t, "a login", func() error {
		return a.call("auth/authenticate", "", object{"name": user, "password": password}, &r)
	})
	return r.Token
}

func (a *application) put(token, key string) error {
	return a.call("kv/put", token, object{"key": []byte(key), "value": []byte("v")}, nil)
}

// wantRejected retries other errors, because the Service may have no ready pod for a moment.
func (a *application) wantRejected(t *testing.T, token, key, reason string) {
	t.Helper()
	await(t, reason, func() error {
		err := a.put(token, key)
		if err == nil {
			t.Fatalf("%s was written, want %q", key, reason)
		}
		if strings.Contains(err.Error(), reason) {
			return nil
		}
		return err
	})
}

// write puts new keys until the test ends. It keeps its token, so it also notices if an upgrade resets the password.
func (a *application) write(t *testing.T, token string) {
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	ctx := t.Context()
	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			key := fmt.Sprintf("/app/%06d", i)
			err := a.put(token, key)
			a.mu.Lock()
			if a.lastErr = err; err == nil {
				a.acked = append(a.acked, key)
			}
			a.mu.Unlock()
			time.Sleep(20 * time.Millisecond)
		}
	})
}

func (a *application) acknowledged() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.acked)
}

// verify checks that the cluster has n voters, that it accepts writes, and that each member has all acknowledged ones.
func (a *application) verify(k *kubelet, n int) {
	k.t.Helper()
	k.wantVoters(n)
	before := len(a.acknowledged())
	await(k.t, "a write", func() error {
		a.mu.Lock()
		defer a.mu.Unlock()
		if len(a.acked) == before {
			return fmt.Errorf("none was acknowledged after the first %d: %v", before, a.lastErr)
		}
		return nil
	})
	acked := a.acknowledged()
	for i := range n {
		keys := strings.Fields(k.mustExec(i, "get", "/app/", "--prefix", "--keys-only"))
		for _, key := range acked {
			if _, found := slices.BinarySearch(keys, key); !found {
				k.t.Fatalf("%s lacks the acknowledged key %s", podName(i), key)
			}
		}
	}
}
