package helm

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestLint(t *testing.T) {
	t.Parallel()
	mustTool(t, nil, "helm", "lint", "--strict", chart, "--set", "image.repository=balsa")
	mutual := mustTool(t, nil, "helm", "template", "balsa", chart,
		"--set", "image.repository=balsa,tls.clientAuth=true")
	for _, want := range []string{"name: balsa-client-tls", "--peer-cert-allowed-cn=balsa-member"} {
		if !strings.Contains(mutual, want) {
			t.Errorf("with tls.clientAuth, the chart lacks %q", want)
		}
	}
	for values, want := range map[string]string{
		"image.repository=":                     "set image.repository",
		"replicas=0":                            "replicas",
		"replica=5":                             "replica",
		"settings.initial-cluster=x":            "remove it",
		"auth.users.app.roles={absent}":         "define it under auth.roles",
		"tls.enabled=false,tls.clientAuth=true": "needs TLS",

		"readReplicas=2":              "readReplicas",
		"readReplicas.count=11":       "readReplicas/count",
		"readReplicas.service.type=x": "readReplicas/service/type",
		"settings.replica=true":       "remove it",

		"readReplicas.count=1,backup.url=s3://b,backup.autoRestore=true":   "turn it off",
		"readReplicas.count=1,fullnameOverride=" + strings.Repeat("a", 45): "at most 44",

		"backup.url=gs://bucket":     "backup/url",
		"backup.url=file:///backup":  "set both or neither",
		"backup.autoRestore=true":    "set backup.url",
		"settings.backup-url=s3://b": "use those",

		"backup.url=file:///var/lib/balsa/b,backup.existingClaim=c":           "own volumes",
		"backup.url=s3://b,backup.autoRestore=true,backup.recipients={age1x}": "set backup.identitySecret",
	} {
		_, err := tool(t, nil, "helm", "template", chart, "--set", "image.repository=balsa,tls.existingSecret=x",
			"--set", values)
		if err == nil || !strings.Contains(strings.SplitN(err.Error(), "\n", 2)[1], want) {
			t.Errorf("%s: got error %v, want %q", values, err, want)
		}
	}
}

func TestHookPods(t *testing.T) {
	t.Parallel()
	jobs := mustTool(t, nil, "helm", "template", "balsa", chart, "--show-only", "templates/hooks.yaml",
		"--set", "image.repository=balsa,hooks.podLabels.team=a,hooks.podAnnotations.mesh=none",
		"--set", `hooks.serviceAccountName=jobs,hooks.podLabels.app\.kubernetes\.io/component=member`)
	for _, want := range []string{"team: a", `{"mesh":"none"}`, `serviceAccountName: "jobs"`, "component: hook"} {
		if strings.Count(jobs, want) != strings.Count(jobs, "kind: Job") {
			t.Errorf("a Job lacks %s:\n%s", want, jobs)
		}
	}
}

func TestChart(t *testing.T) {
	t.Parallel()
	api := startControlPlane(t)
	for namespace, test := range map[string]func(*testing.T, *kubelet){
		"lifecycle": testLifecycle, "secrets": testExistingSecrets, "plaintext": testPlaintext, "backup": testBackup,
	} {
		t.Run(namespace, func(t *testing.T) {
			t.Parallel()
			test(t, startKubelet(t, api, namespace))
		})
	}
}

// testLifecycle takes a release with the default security through all operations, under writes.
func testLifecycle(t *testing.T, k *kubelet) {
	// The application never logs in again, and a restart can end a token that is older than the TTL.
	k.mustHelm("install", "--set", "tls.extraIPs={"+k.addresses()+"}", "-f", writeFile(t, "values.yaml", `
settings: {bcrypt-cost: 4, auth-token-ttl: 7200}
auth:
  roles: {app: [{access: readwrite, prefix: /app/}, {access: write, key: /old}]}
  users: {app: {roles: [app]}}`))
	passwords, err := k.secret("balsa-auth")
	check(t, err)
	app := newApplication(k)
	token := app.login(t, "app", passwords["app"])
	await(t, "a write", func() error { return app.put(token, "/old") })
	app.wantRejected(t, token, "/new", "permission denied")
	app.wantRejected(t, "", "/app/anonymous", "user name is empty")
	checkPodCertificate(t, k, 2, "balsa-2.balsa-peers")
	app.write(t, token)
	app.verify(k, 3)

	secrets := func() string {
		return k.kubectl("get", "secret", "balsa-ca", "balsa-tls", "balsa-auth", "-o", "jsonpath={..data}")
	}
	first, before := k.pod(0), secrets()
	k.mustHelm("upgrade", "--set", "replicas=5")
	app.verify(k, 5)
	k.mustHelm("upgrade", "--set", "replicas=1") // revision 3
	app.verify(k, 1)
	k.mustHelm("upgrade", "--set", "replicas=3") // on the old volumes
	app.verify(k, 3)
	if k.pod(0) != first {
		t.Error("scaling has restarted a member")
	}

	k.mustHelm("upgrade", "--set", "resources.limits.memory=600Mi", "--set", "auth.roles.app[0].access=readwrite",
		"--set", "auth.roles.app[0].prefix=/app/", "--set", "auth.roles.app[1].access=write",
		"--set", "auth.roles.app[1].key=/new")
	app.verify(k, 3)
	settings := k.mustExec(0, append([]string{"config", "check"}, k.pod(0).spec.Containers[0].Args[1:]...)...)
	if !regexp.MustCompile(`(?m)^\s*memory\W+(629145600|600 ?MiB)`).MatchString(settings) {
		t.Errorf("--memory does not follow the limit:\n%s", settings)
	}
	await(t, "the new permission", func() error { return app.put(token, "/new") })
	app.wantRejected(t, token, "/old", "permission denied")
	if secrets() != before {
		t.Error("an upgrade has changed the certificates or passwords")
	}
	if out, _ := k.helm("upgrade", "--set", "tls.enabled=false"); !strings.Contains(out, "keep tls.enabled") {
		t.Fatalf("an upgrade that turns TLS off was not rejected:\n%s", out)
	}

	k.mustHelm("rollback", "3")
	app.verify(k, 1)
	k.mustHelm("rollback", "1") // this revision has --initial-cluster
	app.verify(k, 3)
	loseVolumes(t, k)
	app.verify(k, 3)
}

// checkPodCertificate verifies a pod's host name, which the processes never use.
func checkPodCertificate(t *testing.T, k *kubelet, i int, host string) {
	ca, err := k.configMap("balsa-ca")
	check(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: host + "." + k.namespace + ".svc.cluster.local"}
	config.RootCAs.AppendCertsFromPEM([]byte(ca["ca.crt"]))
	conn, err := tls.Dial("tcp", k.podIP(i)+":24379", config)
	check(t, err)
	conn.Close()
}

// loseVolumes starts a majority on empty volumes while the last member is down. Then it returns one volume, and
// the member of the other replaces itself. So does the first pod after it.
func loseVolumes(t *testing.T, k *kubelet) {
	k.hold(0, 1, 2)
	volume := k.volume(podName(1))
	check(t, errors.Join(os.Rename(volume, volume+".away"), os.RemoveAll(k.volume(podName(2)))))
	skip1, skip2 := len(k.logs[1].String()), len(k.logs[2].String())
	k.hold(0)
	k.awaitFailure(1, skip1, "cannot join yet")
	k.awaitFailure(2, skip2, "cannot join yet")

	k.hold(0, 1)
	check(t, errors.Join(os.RemoveAll(volume), os.Rename(volume+".away", volume)))
	k.hold()
	k.awaitReady(2)

	k.hold(0)
	check(t, os.RemoveAll(k.volume(podName(0))))
	k.hold()
	k.awaitReady(0)
}

func (k *kubelet) awaitReady(i int) {
	k.t.Helper()
	await(k.t, podName(i), func() error {
		if !k.ready[i].Load() {
			return errors.New("it is not ready")
		}
		return nil
	})
}

// testExistingSecrets uses the user's certificates and passwords, with mTLS, and grows from a single member.
func testExistingSecrets(t *testing.T, k *kubelet) {
	dir := t.TempDir()
	certs := command(t.Context(), nil, bin+"/balsa", "certs", "init", "member="+k.addresses())
	certs.Dir = dir
	check(t, certs.Run())
	k.kubectl("create", "secret", "generic", "certs", "--from-file=ca.crt="+dir+"/certs/ca.crt",
		"--from-file=tls.crt="+dir+"/certs/member.crt", "--from-file=tls.key="+dir+"/certs/member.key")
	k.kubectl("create", "secret", "generic", "passwords", "--from-literal=root=a:b c", "--from-literal=ann=first")
	k.mustHelm("install", "--set", "replicas=1,tls.existingSecret=certs,tls.clientAuth=true,settings.bcrypt-cost=4",
		"--set", "tls.peerCommonNames={member},auth.existingSecret=passwords,auth.users.ann.roles={root}")
	k.mustExec(0, "put", "key", "kept", "--user=ann", "--password=first")
	k.mustExec(0, "user", "add", "bob:unlisted")
	if _, err := k.exec(0, "get", "key", "--cert=", "--key="); err == nil {
		t.Error("a client without a certificate was served")
	}

	k.kubectl("patch", "secret", "passwords", "-p", `{"stringData": {"ann": "second"}}`)
	k.mustHelm("upgrade", "--set", "replicas=3,auth.prune=true")
	k.wantVoters(3)
	if got := k.mustExec(2, "get", "key", "--user=ann", "--password=second"); got != "key\nkept\n" {
		t.Errorf("a new member has %q", got)
	}
	if got := k.mustExec(2, "user", "list"); got != "ann\nroot\n" {
		t.Errorf("the users after pruning are %q", got)
	}
}

// testPlaintext turns security off and the optional objects on, and installs the release again.
func testPlaintext(t *testing.T, k *kubelet) {
	crd := writeFile(t, "crd.yaml", `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
metadata: {name: servicemonitors.monitoring.coreos.com},
spec: {group: monitoring.coreos.com, scope: Namespaced, names: {kind: ServiceMonitor, plural: servicemonitors},
  versions: [{name: v1, served: true, storage: true,
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`)
	k.kubectl("create", "-f", crd)
	await(t, "the CRD", func() error { return k.api.call("GET", "/apis/monitoring.coreos.com/v1", nil, nil) })
	values := writeFile(t, "values.yaml", `
replicas: 1
tls: {enabled: false}
auth: {enabled: false}
settings: {quota-backend-bytes: 8589934592, auto-compaction-retention: 1h}
serviceMonitor: {enabled: true, labels: {release: prometheus}}
podAntiAffinity: preferred
podLabels: {team: a}
tolerations: [{operator: Exists}]
persistence: {storageClass: fast}`)
	k.mustHelm("install", "-f", values)
	k.kubectl("get", "servicemonitor/balsa", "poddisruptionbudget/balsa", "networkpolicy/balsa")
	k.mustExec(0, "put", "key", "kept")

	k.mustHelm("uninstall")
	k.hold(0)
	k.hold()
	k.mustHelm("install", "-f", values)
	if got := k.mustExec(0, "get", "key"); got != "key\nkept\n" {
		t.Errorf("an installation on the old volume has %q", got)
	}

	k.mustHelm("uninstall")
	k.hold(0)
	k.kubectl("delete", "pvc", "data-balsa-0")
	check(t, os.RemoveAll(k.volume(podName(0))))
	k.hold()
	k.mustHelm("install", "-f", values)
	if got := k.mustExec(0, "get", "key"); got != "" {
		t.Errorf("an installation on a new volume has %q", got)
	}
}
