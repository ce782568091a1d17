package helm

import (
	"os"
	"strings"
	"testing"
)

// This key pair is only for tests.
const (
	ageRecipient = "age102d9cxsjswg932z9h4xrc7kv2vf4jusdcy47rsh3x7hgdnuws99q4mtx5h"
	ageIdentity  = "AGE-SECRET-KEY-12PAS6QC5AW7MCKC0A9XUCQ8UT50HQU8C70VQ8X4NTA4YFZZTSTZQYAW5GE"
)

// testBackup scales up a release with an encrypted archive, and then loses all its volumes.
func testBackup(t *testing.T, k *kubelet) {
	k.kubectl("create", "secret", "generic", "age", "--from-literal=identity="+ageIdentity)
	k.kubectl("create", "secret", "generic", "s3", "--from-literal=AWS_ACCESS_KEY_ID=id")
	values := writeFile(t, "values.yaml", `
tls: {extraIPs: [`+k.addresses()+`]}
settings: {bcrypt-cost: 4}
backup: {url: "file:///backup", existingClaim: shared, interval: 1h, retention: 48h, autoRestore: true,
  recipients: [`+ageRecipient+`], identitySecret: age, credentialsSecret: s3}`)
	k.mustHelm("install", "-f", values, "--set", "replicas=1")
	k.mustHelm("upgrade", "--set", "replicas=3")
	if env, err := k.variables(k.pod(0), k.pod(0).spec.Containers[0]); err != nil || env["AWS_ACCESS_KEY_ID"] != "id" {
		t.Errorf("a member lacks the credentials: %v", err)
	}
	k.mustExec(0, "put", "key", "kept")
	k.mustExec(0, "backup", "verify", "file:///backup", "--identity=/etc/balsa/age/identity", "--revision=2")
	if out, err := k.exec(0, "backup", "verify", "file:///backup"); !strings.Contains(out, "encrypted") {
		t.Errorf("the archive is not encrypted: %s, %v", out, err)
	}

	k.hold(0, 1, 2)
	for i := range 3 {
		check(t, os.RemoveAll(k.volume(podName(i))))
	}
	k.hold()
	k.wantVoters(3)
	if got := k.mustExec(2, "get", "key"); got != "key\nkept\n" {
		t.Errorf("the restored cluster has %q", got)
	}
}
