package helm

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// controlPlane is a kube-apiserver that stores its data in Balsa.
type controlPlane struct {
	url, token string
	client     *http.Client
	env        []string // for helm and kubectl

	hasControllers bool
}

func startControlPlane(t *testing.T) *controlPlane { return startControlPlaneOn(t, startStaticPod) }

// storage starts Balsa, and returns the flags with which kube-apiserver connects to it.
type storage func(t *testing.T, subnet, pki string) (flags []string)

func startControlPlaneOn(t *testing.T, start storage) *controlPlane {
	subnet, pki := reserveSubnet(t), t.TempDir()
	node := subnet + "1"
	mustTool(t, nil, "kubeadm", "init", "phase", "certs", "all", "--config", kubeadmConfig(t,
		fmt.Sprintf("certificatesDir: %s\nencryptionAlgorithm: ECDSA-P256\napiServer: {certSANs: [%s]}", pki, node),
		fmt.Sprintf("serverCertSANs: [%s]", node)))
	flags := start(t, subnet, pki)

	ca, err := os.ReadFile(pki + "/ca.crt")
	check(t, err)
	c := &controlPlane{url: "https://" + node + ":24443", token: rand.Text(), client: httpsClient(ca, "")}
	background(t, filepath.Join(tools, "kube-apiserver"), append(flags,
		"--bind-address="+node, "--advertise-address="+node, "--secure-port=24443", "--endpoint-reconciler-type=none",
		"--tls-cert-file="+pki+"/apiserver.crt", "--tls-private-key-file="+pki+"/apiserver.key",
		"--service-account-key-file="+pki+"/sa.pub", "--service-account-signing-key-file="+pki+"/sa.key",
		"--service-account-issuer="+c.url, "--service-cluster-ip-range="+subnet+"128/26",
		"--token-auth-file="+writeFile(t, "tokens", c.token+",admin,admin,system:masters\n"),
		// No controller creates service accounts, or removes the finalizers of volumes.
		"--disable-admission-plugins=ServiceAccount,StorageObjectInUseProtection")...)
	c.env = []string{"KUBECONFIG=" + writeFile(t, "kubeconfig", fmt.Sprintf(`{apiVersion: v1, kind: Config,
clusters: [{name: c, cluster: {server: %q, certificate-authority: %q}}], users: [{name: u, user: {token: %q}}],
contexts: [{name: c, context: {cluster: c, user: u}}], current-context: c}`, c.url, pki+"/ca.crt", c.token))}
	await(t, "kube-apiserver", func() error { return c.call("GET", "/readyz", nil, nil) })
	return c
}

// startStaticPod runs the command of deploy/kubeadm/etcd.yaml, and waits for its probes.
func startStaticPod(t *testing.T, subnet, pki string) []string {
	var pod struct{ Spec podSpec }
	check(t, json.Unmarshal([]byte(mustTool(t, nil, "kubectl", "label", "--local", "-o", "json", "-f",
		kubeadmDir+"/etcd.yaml", "converted=json")), &pod))
	c := pod.Spec.Containers[0]
	local := strings.NewReplacer("192.0.2.1", subnet+"1", "127.0.0.1", subnet+"2", "/etc/kubernetes/pki", pki,
		"/var/lib/etcd", t.TempDir())
	var args []string
	for _, arg := range c.Command[1:] {
		args = append(args, ports.Replace(local.Replace(arg)))
	}
	background(t, filepath.Join(bin, c.Command[0]), args...)
	await(t, "the static pod's probes", func() error {
		return errors.Join(c.probe(c.StartupProbe, subnet+"2"), c.probe(c.LivenessProbe, subnet+"2"),
			c.probe(c.ReadinessProbe, subnet+"2"))
	})
	return []string{"--etcd-servers=https://" + subnet + "1:24379", "--etcd-cafile=" + pki + "/etcd/ca.crt",
		"--etcd-certfile=" + pki + "/apiserver-etcd-client.crt", "--etcd-keyfile=" + pki + "/apiserver-etcd-client.key"}
}

// background runs a program until the test ends.
func background(t *testing.T, program string, args ...string) {
	proctest.Start(t, command(context.Background(), nil, program, args...))
}

func httpsClient(ca []byte, serverName string) *http.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	config := &tls.Config{RootCAs: roots, ServerName: serverName}
	return &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{TLSClientConfig: config}}
}

type object = map[string]any

func (c *controlPlane) call(method, path string, request, response any) error {
	return callJSON(c.client, method, c.url+path, "Bearer "+c.token, request, response)
}

var errNotFound = errors.New("not found")

func callJSON(client *http.Client, method, url, authorization string, request, response any) error {
	var body []byte
	if request != nil {
		body, _ = json.Marshal(request) // the tests send only maps and strings
	}
	r, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	r.Header.Set("Content-Type", "application/json")
	if method == "PATCH" {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	result, err := client.Do(r)
	if err != nil {
		return err
	}
	defer result.Body.Close()
	switch body, err = io.ReadAll(result.Body); {
	case err != nil:
		return err
	case result.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%s: %w", url, errNotFound)
	case result.StatusCode >= 300:
		return fmt.Errorf("%s %s: %s: %s", method, url, result.Status, body)
	case response == nil:
		return nil
	}
	return json.Unmarshal(body, response)
}
