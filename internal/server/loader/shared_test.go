package loader

import (
	"bytes"
	"maps"
	"math/big"
	"os"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/balsa-raft/balsa/internal/server/settings/rehearsal"
)

// ownSettings may differ between members, by reason.
var ownSettings = map[string]string{
	"it identifies the member": `name listen-client-urls advertise-client-urls listen-peer-urls listen-metrics-urls
		initial-advertise-peer-urls listen-client-http-urls cert-file key-file client-cert-file client-key-file auto-tls
		self-signed-cert-validity host-whitelist`,
	"the handshakes test it": `peer-cert-file peer-key-file peer-client-cert-file peer-client-key-file peer-server-name
		peer-client-cert-auth peer-auto-tls`,
	"it depends on the host": `data-dir fallback-data-dir wal-dir placeholder-db
		store memory store-cache-bytes max-client-answer-bytes scrub-interval
		audit-log-bytes grpc-keepalive-interval grpc-keepalive-timeout leader-priority replica auto-reroute
		shutdown-quorum-wait`,
	"only a start reads it": `initial-cluster initial-cluster-token initial-cluster-state join auto-replace
		unsafe-bootstrap force-new-cluster backup-identity-file backup-history`,
	"one member may serve it": `enable-grpc-gateway cors page enable-pprof metrics`,
	"it affects only the log": `log-level log-format log-outputs warning-unary-request-duration`,
}

// sharedSettings has, for each other setting, a value that differs from sharedBase in its effect.
var sharedSettings = strings.Fields(`unsafe-no-fsync=true cluster-name=x heartbeat-interval=50 election-timeout=2000
	trusted-ca-file=both.crt client-cert-auth=true client-crl-file=crl client-cert-allowed-cn=a
	client-cert-allowed-hostname=a peer-trusted-ca-file=both.crt peer-crl-file=crl peer-cert-allowed-cn=a
	peer-cert-allowed-hostname=127.0.0.1 tls-min-version=1.3 tls-max-version=1.2
	cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 clock-drift=1% quota-backend-bytes=1GiB max-txn-ops=9
	max-request-bytes=2MiB max-learners=2 max-concurrent-streams=9 watch-progress-notify-interval=5s
	grpc-keepalive-min-time=1s auth-token=jwt,sign-method=HS256,priv-key=a.key auth-token-ttl=60 bcrypt-cost=4
	max-client-connections=9 max-client-streams=9 max-client-watches=9 max-client-request-rate=9
	auto-compaction-mode=revision auto-compaction-retention=2 corrupt-check-time=1h compact-hash-check-time=1h
	feature-gates=CompactHashCheck=false backup-url=s3://bucket/q backup-interval=1h backup-retention=9d
	backup-recipients=recipients backup-auto-restore=true audit-log audit-log-calls=all auth-open-calls=Status`)

const sharedBase = `listen-client-urls=https://127.0.0.1:1 cert-file=a.crt key-file=a.key trusted-ca-file=ca.crt
	listen-peer-urls=https://127.0.0.1:2 initial-advertise-peer-urls=https://127.0.0.1:2 peer-cert-file=a.crt
	peer-key-file=a.key peer-trusted-ca-file=ca.crt auto-compaction-retention=1 feature-gates=CompactHashCheck=true
	backup-url=s3://bucket/p audit-log=audit `

func writeSharedFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:1")
	ca := issue("ca", nil)
	issue("a", ca)
	issue("other", nil)
	concatenate("both.crt", "ca.crt", "other.crt")
	issue("other", nil) // a renewal
	concatenate("shuffled.crt", "a.crt", "other.crt", "ca.crt", "ca.crt")
	ca.revoke(big.NewInt(1))
	key, _ := age.GenerateX25519Identity()
	os.WriteFile("recipients", []byte(key.Recipient().String()), 0o600)
}

func sharedArgs(changes string) []string {
	args := map[string]string{}
	for arg := range strings.FieldsSeq(sharedBase + changes) {
		name, _, _ := strings.Cut(arg, "=")
		args[name] = "--" + arg
		if name == arg { // a name without a value unsets it
			delete(args, name)
		}
	}
	return slices.Collect(maps.Values(args))
}

func sharedLoader(t *testing.T, changes string) rehearsal.Loader {
	t.Helper()
	s, _, err := read(t, sharedArgs(changes), nil, "")
	if err != nil {
		t.Fatalf("%s: %v", changes, err)
	}
	load := s.LoadRestart
	if text := load().Error; text != "" {
		t.Fatalf("%s: %s", changes, text)
	}
	return load
}

func TestEverySettingIsClassified(t *testing.T) {
	writeSharedFiles(t)
	base := sharedLoader(t, "")().Settings
	classified := strings.Fields(strings.Join(slices.Collect(maps.Values(ownSettings)), " "))
	for _, change := range sharedSettings {
		name, _, _ := strings.Cut(change, "=")
		classified = append(classified, name)
		if maps.Equal(sharedLoader(t, change)().Settings, base) {
			t.Errorf("members do not compare --%s: tag its field in package settings, or see shared.go", name)
		}
	}
	for _, s := range All {
		if !slices.Contains(classified, s.Name) {
			t.Errorf("must --%s be equal on all members? Add it to sharedSettings or to ownSettings", s.Name)
		}
	}
	if len(classified) != len(All) {
		t.Errorf("%d settings are classified, and there are %d", len(classified), len(All))
	}
}

func TestEquivalentSettingsAreEqual(t *testing.T) {
	writeSharedFiles(t)
	const jwt = "auth-token=jwt,sign-method=EdDSA,"
	for _, pair := range [][2]string{
		{"trusted-ca-file=both.crt", "trusted-ca-file=shuffled.crt"},
		{"client-cert-allowed-cn=a,b", "client-cert-allowed-cn=b,a,b"},
		{"client-cert-allowed-hostname=A.example.,::1", "client-cert-allowed-hostname=0::1,a.example"},
		{"peer-cert-allowed-cn=b,c", "peer-cert-allowed-cn=c,d"},
		{"", "tls-min-version=1.2 tls-max-version=1.3 bcrypt-cost=10 max-concurrent-streams=0 backup-retention=168h"},
		{"", "backup-url=s3://bucket//p/?region=x audit-log=other audit-log-calls=refusals,writes"},
		{"backup-url=/mnt/a", "backup-url=file:///mnt/b"},
		{"backup-recipients=recipients", "backup-recipients=./recipients,recipients"},
		{jwt + "priv-key=a.key", jwt + "ttl=300s,priv-key=./a.key auth-token-ttl=9"},
	} {
		a, b := sharedLoader(t, pair[0])(), sharedLoader(t, pair[1])()
		if !maps.Equal(a.Settings, b.Settings) || !bytes.Equal(a.TokenKey, b.TokenKey) {
			t.Errorf("%q differ:\n%v\n%v", pair, a.Settings, b.Settings)
		}
	}
}

func TestSharedFilesAreReadAgain(t *testing.T) {
	for _, method := range []string{"HS256", "EdDSA"} {
		writeSharedFiles(t)
		load := sharedLoader(t, "auth-token=jwt,priv-key=other.key,sign-method="+method)
		before := load()
		concatenate("other.key", "a.key")
		concatenate("ca.crt", "both.crt")
		after := load()
		if bytes.Equal(before.TokenKey, after.TokenKey) || maps.Equal(before.InUse, after.InUse) {
			t.Errorf("%s: a change is missing:\n%+v\n%+v", method, before, after)
		}
	}
}
