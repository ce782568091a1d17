package loader

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

// memberDir returns a data directory in which a member has run.
func memberDir(t *testing.T) string {
	dir := t.TempDir()
	for _, name := range []string{"snap/db", "wal/0000000000000000-0000000000000000.wal"} {
		path := filepath.Join(dir, "member", name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// protectionCase has the abbreviations of newChecker.
type protectionCase struct{ args, env, file, want string }

// newChecker returns "balsa config check", for a working directory with certificates.
func newChecker(t *testing.T) func(protectionCase) Report {
	t.Chdir(testcerts.NewPKI(t, "a").Dir)
	expand := strings.NewReplacer(
		"$TLS", "--listen-client-urls=https://10.0.0.1:1 --cert-file=a.crt --key-file=a.key",
		"$PEERS", "--listen-peer-urls=https://10.0.0.1:2 --peer-cert-file=a.crt --peer-key-file=a.key "+
			"--peer-trusted-ca-file=ca.crt",
		"$CA", "--trusted-ca-file=ca.crt", "$MEMBER", "--data-dir="+memberDir(t),
		"$FILE", "listen-client-urls: https://10.0.0.1:1\ncert-file: a.crt\nkey-file: a.key\n",
	).Replace
	return func(c protectionCase) Report {
		in := input(t, strings.Fields(expand(c.args)), strings.Fields(c.env))
		in.ClientFlags = []string{"cacert", "cert", "key", "auth-jwt-token", "password"}
		if c.file != "" {
			in.Flags["config-file"] = "f.yml"
			if err := os.WriteFile("f.yml", []byte(expand(c.file)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		return Check(in)
	}
}

func TestProtectionIsInForce(t *testing.T) {
	check := newChecker(t)
	const (
		plain  = "http://localhost:2379 has no TLS: change it to https://localhost:2379 in --listen-client-urls"
		peers  = "http://localhost:2380 has no TLS"
		empty  = "it is empty"
		client = "$FILEclient-transport-security:\n  "
	)
	for _, c := range []protectionCase{
		{args: "--cert-file=a.crt --key-file=a.key", want: plain},
		{args: "--auto-tls", want: plain},
		{args: "--client-cert-allowed-cn=a", want: plain},
		{args: "--client-crl-file=crl", want: plain},
		{env: "ETCD_CLIENT_CERT_AUTH=true", want: plain},
		{args: "$TLS $CA --listen-client-urls=unix://s", want: "change it to unixs://s"},
		{args: "$TLS $CA --listen-client-urls=https://10.0.0.1:1,http://10.0.0.1:2", want: "http://10.0.0.1:2 has no"},
		{args: "$TLS $CA --listen-client-http-urls=http://localhost:2", want: "in --listen-client-http-urls"},
		{args: "$TLS $CA --listen-client-urls= --listen-metrics-urls=https://localhost:2", want: plain},
		{args: "$TLS $CA --listen-client-urls= --listen-client-http-urls=https://localhost:2", want: plain},
		{args: "$TLS --client-cert-auth", want: "set --trusted-ca-file"},
		{args: "$TLS --client-crl-file=crl", want: "set --trusted-ca-file"},
		{args: "$PEERS --listen-peer-urls=", want: peers},
		{args: "--peer-auto-tls", want: peers},
		{args: "$TLS $PEERS --listen-peer-urls=", want: peers}, // clients need no certificate, so peers need no key
		{args: "$TLS $CA $PEERS --listen-peer-urls= --peer-client-cert-auth", want: peers},
		{args: "$TLS $CA $PEERS --listen-peer-urls= --initial-advertise-peer-urls=https://a:1", want: peers},
		{args: "$TLS $CA --peer-trusted-ca-file=ca.crt", want: peers},
		{args: "$MEMBER --peer-trusted-ca-file=ca.crt", want: peers},
		{args: "$MEMBER $PEERS --listen-peer-urls= --peer-client-cert-auth", want: peers},
		{args: "$MEMBER $PEERS --listen-peer-urls= --initial-advertise-peer-urls=https://a:1", want: peers},
		{args: "--listen-peer-urls=https://a:1 --peer-auto-tls --peer-client-cert-auth", want: "replace that flag"},
		{args: "$MEMBER --peer-cert-file=a.crt --peer-key-file=a.key", want: peers},
		{args: "--auto-tls --audit-log-calls=all", want: "set --audit-log"},
		{args: "--listen-peer-urls=https://a:1 --peer-cert-file=a.crt --peer-key-file=a.key --peer-client-cert-auth",
			want: "set --peer-trusted-ca-file"},
		{args: "--backup-url=/b --backup-identity-file=key", want: "set --backup-recipients"},
		{args: "--audit-log-calls=all", want: "set --audit-log"},
		{args: "--audit-log=a --audit-log-calls=reads", want: `contains "reads"`},
		{args: "--audit-log=a --audit-log-bytes=5", want: "is too small"},
		{args: "--auth-token=jwt,sign-method=HS256,priv-key=a.key,tll=1m", want: "option 3 is unknown"},
		{args: "--auth-token=simple,ttl=1m", want: "--auth-token-ttl"},

		{args: "$TLS --trusted-ca-file=", want: empty},
		{args: "$TLS $CA --client-cert-allowed-cn=,", want: empty},
		{args: "$TLS --tls-min-version=", want: empty},
		{args: "$PEERS --peer-crl-file=", want: empty},
		{args: "$TLS", env: "BALSA_TRUSTED_CA_FILE=", want: empty},
		{args: "--backup-url=/b --backup-recipients=", want: empty},
		{args: "--backup-url=/b", env: "ETCD_BACKUP_RECIPIENTS=", want: empty},
		{file: "backup-url: /b\nbackup-recipients: []", want: empty},
		{args: "--audit-log=", want: empty},
		{args: "--host-whitelist=", want: empty},
		{args: "$PEERS --cipher-suites=", want: empty},
		{args: "--audit-log --name=a", want: "--audit-log has no value"},
		{args: "--initial-cluster-token --auto-tls", want: "--initial-cluster-token has no value"},
		{args: "$TLS --name --trusted-ca-file=ca.crt", want: "--name has no value"},

		{args: "$TLS $CA --client-cert-auth --client-cert-auth=false", want: "a later --client-cert-auth"},
		{args: "$TLS $CA --client-crl-file=b --client-crl-file=a --client-crl-file=b", want: "a later --client-crl"},
		{args: "$TLS $CA --client-crl-file=a --client-crl-file=b", want: "a later --client-crl-file"},
		{args: "$TLS --tls-min-version=1.2", env: "ETCD_TLS_MIN_VERSION=TLS1.3", want: "ETCD_TLS_MIN_VERSION would"},
		{env: "ETCD_HOST_WHITELIST=a BALSA_HOST_WHITELIST=*", want: "a later BALSA_HOST_WHITELIST"},
		{file: "$FILE", env: "ETCD_TLS_MIN_VERSION=TLS1.4", want: "set tls-min-version in the file"},
		{file: "name: a", env: "ETCD_LISTEN_CLIENT_URLS=https://10.0.0.1:1 ETCD_CERT_FILE=a.crt",
			want: "which overrides ETCD_LISTEN_CLIENT_URLS"},

		{env: "ETCD_TRUSTED_CAFILE=x", want: "ETCD_TRUSTED_CA_FILE?"},
		{env: "ETCD_CA_FILE=x", want: "ETCD_TRUSTED_CA_FILE?"},
		{env: "ECTD_TRUSTED_CA_FILE=x", want: "ETCD_TRUSTED_CA_FILE?"},
		{env: "balsa_trusted_ca_file=x", want: "BALSA_TRUSTED_CA_FILE?"},
		{env: "ETCD_PEER_CA_FILE=x", want: "ETCD_PEER_TRUSTED_CA_FILE?"},
		{env: "ETCD_CRL_FILE=x", want: "ETCD_CLIENT_CRL_FILE?"},
		{env: "ETCD_CIPHERS=x", want: "ETCD_CIPHER_SUITES?"},
		{env: "ETCD_BACKUP_RECIPIENT=x", want: "ETCD_BACKUP_RECIPIENTS?"},
		{env: "BALSA_BACKUP_ENCRYPTION=x", want: "seems to be meant as protection"},
		{file: "enable-grpc-gatway: false", want: "enable-grpc-gateway?"},
		{file: "allowed-cn: [a]", want: "client-cert-allowed-cn?"},
		{file: "trustedCaFile: x", want: "trusted-ca-file?"},
		{file: client + "trusted-ca: x", want: "trusted-ca-file?"},
		{file: client + "ca: x", want: "is not a known TLS setting"},
		{file: client + "trusted-ca-file: {{ ca }}", want: "must be a single value"},
		{file: client + "peer-trusted-ca-file: x", want: "move it to peer-transport-security"},
		{file: client + "peer-transport-security: {cert-file: a.crt}", want: "remove its indentation"},
		{file: "peer-transport-security: {client-crl-file: x}", want: "peer-crl-file?"},
		{file: "socket-options: {trusted-ca-file: x}", want: "trusted-ca-file?"},
		{file: "$FILEclient-security:\n  trusted-ca-file: x", want: "trusted-ca-file in line 5 would not be in force"},
		{file: "client-security: &a {trusted-ca-file: x}", want: "is not a known section"},
		{file: "etcd: {a: [{client-cert-auth: true}]}", want: "is not a known section"},
		{file: "backup: {recipients: [x]}", want: "is not a known section"},
		{file: client + "verify-client: true", want: "client-cert-auth?"},
		{file: client + "mode: strict", want: "is not a known TLS setting"},
		{file: client + "optional: &a false", want: "is not a known TLS setting"},
		{file: client + "only: [{cn: a}]", want: "is not a known TLS setting"},
		{file: "peer-transport-security: {options: {strict: true}}", want: "is not a known TLS setting"},
		{env: "ETCD_CLIENT_CERT_AUTHENTICATION=true", want: "ETCD_CLIENT_CERT_AUTH?"},
		{env: "ETCD_PEER_CLIENT_CERTIFICATE_AUTH=true", want: "ETCD_PEER_CLIENT_CERT_AUTH?"},
		{env: "ETCD_CLIENT_AUTH_ENABLED=true", want: "ETCD_CLIENT_CERT_AUTH?"},
		{env: "ETCD_CLIENT_CERT_REQUIRED=true", want: "ETCD_CLIENT_CERT_AUTH?"},
		{env: "ETCD_VERIFY_CLIENT_CERT=true", want: "ETCD_CLIENT_CERT_AUTH?"},
		{env: "BALSA_ROOT_PASSWORD=x", want: "balsa auth enable"},
		{env: "BALSA_ROOT_PASSWORD_FILE=x", want: "balsa auth enable"},
		{env: "BALSA_ENABLE_RBAC=true", want: "balsa auth enable"},
		{env: "BALSA_ALLOW_NONE_AUTHENTICATION=no", want: "balsa auth enable"},
		{file: "allow-anonymous: false", want: "balsa auth enable"},
		{file: "users: [{name: root, password: x}]", want: "is not a known section"},

		{args: "--config-file=", want: empty},
		{env: "BALSA_CONFIG_FILE=", want: empty},
		{args: "--config-file=a --config-file=f.yml", file: "name: a", want: "reads only one"},
		{file: "config-file: tls.yml", want: "reads only one"},
		{file: "config: tls.yml", want: "reads only one"},
		{file: "include: [tls.yml]", want: "reads only one"},
		{args: "--config=f", want: "--config-file?"},
		{env: "BALSA_CONFIG=f", want: "BALSA_CONFIG_FILE?"},
		{env: "BALSA_CONF_PATH=f", want: "BALSA_CONFIG_FILE?"},
		{env: "BALSA_CONFG_FILE=f", want: "BALSA_CONFIG_FILE?"},
		{env: "ETCD_CONFIGFILE=f", want: "ETCD_CONFIG_FILE?"},
		{env: "ETCD_CONFIG=f.yaml", want: "ETCD_CONFIG_FILE?"},
		{env: "ECTD_CONFIG_FILE=f", want: "ETCD_CONFIG_FILE?"},
	} {
		if got := fmt.Sprint(check(c).Errors); !strings.Contains(got, c.want) {
			t.Errorf("%+v:\n%s", c, got)
		}
	}
}

// TestEveryProtectionIsRecognized drops each character of each name in turn.
func TestEveryProtectionIsRecognized(t *testing.T) {
	for name := range protections {
		if !IsSetting(name) {
			t.Errorf("%s is not a setting", name)
		}
		for i := range name {
			if typo := name[:i] + name[i+1:]; len(name) > 4 && !isProtective(MeantProtection(typo)) {
				t.Errorf("%s is not taken for %s", typo, name)
			}
		}
	}
}

// TestKarmadaStarts has the flags of "karmadactl init": peer keys protect its http:// peer URLs.
func TestKarmadaStarts(t *testing.T) {
	check := newChecker(t)
	const flags = `--name=a --listen-client-urls=https://10.0.0.1:2379,http://127.0.0.1:2379
		--advertise-client-urls=https://10.0.0.1:2379 --listen-peer-urls=http://10.0.0.1:2380
		--initial-advertise-peer-urls=http://10.0.0.1:2380 --client-cert-auth=true --cert-file=a.crt --key-file=a.key
		--trusted-ca-file=ca.crt --peer-client-cert-auth=false --peer-cert-file=a.crt --peer-key-file=a.key
		--peer-trusted-ca-file=ca.crt `
	const initial = "--initial-cluster=a=http://10.0.0.1:2380,b=http://10.0.0.2:2380 "
	for _, start := range []string{
		initial, initial + "$MEMBER", initial + "--initial-cluster-state=existing", "--join=https://10.0.0.2:2379",
		initial + "--backup-url=/b --backup-auto-restore",
	} {
		if errs := check(protectionCase{args: flags + start}).Errors; len(errs) > 0 {
			t.Errorf("%s: %v", start, errs)
		}
	}
}

func TestDeliberateSettingsStart(t *testing.T) {
	check := newChecker(t)
	for _, c := range []protectionCase{
		{args: "$TLS $CA --listen-client-urls=https://10.0.0.1:1,http://127.0.0.1:1"}, // kubeasz
		{args: "$TLS $CA --listen-client-urls=https://10.0.0.1:1,http://10.0.0.1:1"},
		{args: "$TLS $CA --client-cert-auth --listen-metrics-urls=http://0.0.0.0:2"},
		{args: "$TLS --listen-client-urls=http://10.0.0.1:1 --listen-metrics-urls=https://10.0.0.1:2"},
		{args: "$PEERS --peer-client-cert-auth --listen-peer-urls=https://10.0.0.1:2,http://10.0.0.1:2"},
		{args: "$MEMBER $PEERS --listen-peer-urls="},
		{args: "$MEMBER --peer-auto-tls"},
		{args: "$TLS $CA $PEERS --listen-peer-urls="},
		{args: "--tls-min-version= --cipher-suites= --name=auto-tls"},
		{args: "--audit-log=a --audit-log-calls=all"},
		{args: "--cert-file= --key-file= --trusted-ca-file= --peer-trusted-ca-file= --client-cert-auth=false"},
		{args: "--tls-min-version=TLS1.2 --cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"},
		{args: "$TLS $CA $CA --client-cert-auth=false --client-cert-auth --tls-min-version=1.2 --tls-min-version=1.3"},
		{args: "$TLS $CA", env: "ETCD_CA_FILE=ca.crt BALSA_TRUSTED_CA_FILE= ETCD_CLIENT_CERT_AUHT=false"},
		// Bitnami's image.
		{args: "$TLS", env: `ETCD_TRUSTED_CA_FILE= ETCD_CLIENT_CERT_AUTH=false ETCD_AUTO_TLS=false ETCD_CERT_FILE=
			ETCD_PEER_AUTO_TLS=false ETCD_EXTRA_AUTH_FLAGS=x ETCD_ROOT_PASSWORD=x ETCD_ROOT_PASSWORD_FILE=x
			ETCD_CONF_FILE=x ETCD_CONF_DIR=x ETCD_DEFAULT_CONF_DIR=x ETCD_BASE_DIR=x ETCD_BIN_DIR=x ETCD_TMP_DIR=x
			ETCD_VOLUME_DIR=x ETCD_SNAPSHOTS_DIR=x ETCD_SNAPSHOT_HISTORY_LIMIT=1 ETCD_INIT_SNAPSHOTS_DIR=x
			ETCD_INIT_SNAPSHOT_FILENAME=x ETCD_NEW_MEMBERS_ENV_FILE=x ETCD_DAEMON_USER=x ETCD_DAEMON_GROUP=x
			ETCD_CLUSTER_DOMAIN=x ETCD_START_FROM_SNAPSHOT=no ETCD_DISASTER_RECOVERY=no ETCD_ON_K8S=yes ETCD_PID_FILE=x
			ETCD_PREUPGRADE_START_DELAY=1 ETCD_ACTIVE_ENDPOINTS=x ETCD_CFG_TRUSTED_CA_FILE=x`},
		{
			args: "--data-dir d",
			env: "ETCD_CONFIG_FILE= ETCD_CONF_FILE=etcd.yaml ETCD_CONFIG=disabled ETCD_CONFIG_DIR=x " +
				"BALSA_CONFIG_PORT=x",
		},
		{file: "config-file: f.yml\nname: n", env: "BALSA_CONFIG=f.yml BALSA_CONFIG_DIR=. BALSA_CONFIG_FILE="},
		{
			args: "--data-dir d", file: "allow-anonymous: true",
			env: "BALSA_ROOT=x BALSA_PASSWORD=x BALSA_PASSWORD_FILE=x BALSA_RBAC=false",
		},
		// All keys that the sections of any etcd have had.
		{file: `
client-transport-security: &all {ca-file: ca.crt, trusted-ca-file: ca.crt, cert-file: a.crt, key-file: a.key,
  client-cert-file: a.crt, client-key-file: a.key, client-cert-auth: true, auto-tls: false, allowed-cn: [a],
  skip-client-san-verification: false, allowed-hostname: [], unknown: }
peer-transport-security: *all
listen-client-urls: https://10.0.0.1:1
listen-peer-urls: https://10.0.0.1:2`},
		// Kubernetes, and clients.
		{env: "ETCD_CLIENT_AUTH_TOKEN=x ETCD_CERT_AUTHORITY=x ETCD_PASSWORD=x ETCD_AUTH_ENABLED=true ETCD_USE_SSL=1"},
		{env: `ETCD_PORT_2379_TCP=x ETCD_CRL_SERVICE_HOST=x BALSA_TLS_PORT=x ETCD_CACERT=x ETCD_CA_CERT_FILE=x ETCD_CA=x
			ETCD_CERT=x ETCD_KEYFILE=x ETCD_SSL_DIR=x ETCD_CFG_FILE=x ETCD_LOG_FILE=x ETCD_BACKUP_SCRIPT=x
			ETCDCTL_CA_FILE=x BALSA_CACERT=x BALSA_CERT=x BALSA_AUTH_JWT_TOKEN=x`},
		{file: "$FILEclient-transport-security:\n  ca-file:\n  trusted-ca-file: ''\n  allowed-cn:\naudit-log:"},
		{file: "$FILEclient-security: {client-cert-auth: false, ca-file: }\nClientAutoTLS: false"},
		{file: "$FILEx-tls: &a {trusted-ca-file: ca.crt}\nclient-transport-security: {<<: *a}"},
		{file: "$FILEclient-transport-security: &a {trusted-ca-file: ca.crt, cert-file: a.crt, key-file: a.key}\n" +
			"peer-transport-security: {<<: *a}\nlisten-peer-urls: https://10.0.0.1:2"},
		{file: "$FILEtrusted-ca-file: ca.crt", env: "ETCD_CLIENT_CERT_AUTH=false ETCD_TRUSTED_CA_FILE=stale"},
	} {
		if got := check(c).Errors; len(got) > 0 {
			t.Errorf("%+v:\n%v", c, got)
		}
	}
}

func TestSecretsAreNotShown(t *testing.T) {
	check := newChecker(t)
	for _, c := range []protectionCase{
		{args: "--initial-cluster-token=hunter2 --discovery-password=hunter2 --discovery-token=hunter2"},
		{file: "initial-cluster-token: ' hunter2'"},
		{file: "name: a\n? initial-cluster-token:hunter2"},
		{file: "initial-cluster-token: *hunter2"},
		{args: "--join=http://root:hunter2@a:1"},
		{args: "--join=root:hunter2,x/@a:1"},
		{args: "--advertise-client-urls=http://a:1?token=hunter2"},
		{args: "$MEMBER --initial-cluster=a=http://root:hunter2@a:1"},
		{args: "$MEMBER --initial-advertise-peer-urls=http://root:hunter2@a:1"},
		{args: "--backup-url=s3://key:hunter2@bucket/a"},
		{args: "--backup-url=key:hunter2@bucket/a"},
		{args: "--backup-url=s3://bucket/a?secret-key=hunter2"},
		{args: "--backup-url=s3://bucket/a?endpoint=https://key:hunter2@a"},
		{args: "--backup-url=/b --backup-recipients=AGE-SECRET-KEY-hunter2"},
		{args: "--auth-token=hunter2"},
		{args: "--auth-token=jwt,sign-method=HS256,hunter2="},
		{args: "--auth-token=jwt,sign-method=HS256,priv-key=hunter2"},
		{file: "listen-client-urls: https://a:1\ncert-file: a.crt\nkey-file: -----BEGIN PRIVATE KEY----- hunter2"},
		{env: "ETCD_ROOT_PASSWORD=hunter2 BALSA_AUTH_SECRET=hunter2"},
	} {
		if got := fmt.Sprint(check(c)); strings.Contains(got, "hunter2") {
			t.Errorf("%+v:\n%s", c, got[max(0, strings.Index(got, "hunter2")-100):])
		}
	}
}
