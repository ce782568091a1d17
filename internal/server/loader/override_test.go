package loader

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestOverridesBesideAFile: flags and variables that etcd ignores with a configuration file never make the member less
// safe.
func TestOverridesBesideAFile(t *testing.T) {
	t.Parallel()
	const (
		tls = "listen-client-urls: https://10.0.0.1:2379\nlisten-peer-urls: https://10.0.0.1:2380\n" +
			"client-transport-security: {client-cert-auth: true, trusted-ca-file: ca, crl-file: crl}\n" +
			"peer-transport-security: {allowed-cn: [a, b], trusted-ca-file: ca}\ntls-min-version: TLS1.3\n" +
			"cors: https://a\nhost-whitelist: a\nenable-grpc-gateway: false\nbcrypt-cost: 12\n"
		plain    = "name: n1\nenable-pprof: false\nforce-new-cluster: false\n"
		suite    = "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"
		used     = "used"      // as a variable and as a flag
		flagOnly = "flag only" // the variable is ignored, the flag is used
		denied   = "rejected"  // the variable is ignored, the flag is an error
	)
	for _, test := range []struct{ file, name, value, want string }{
		{tls, "listen-client-urls", "http://10.0.0.1:2379", denied},
		{tls, "listen-client-urls", "https://10.0.0.1:2379,http://127.0.0.1:2379", denied},
		{tls, "listen-client-urls", "https://0.0.0.0:2379", denied},
		{tls, "listen-client-urls", "https://10.0.0.1:443", denied},
		{tls, "listen-client-urls", "unix:///tmp/s", denied},
		{tls, "listen-client-urls", "https://127.0.0.1:1", used},
		{tls, "listen-client-http-urls", "http://127.0.0.1:1", denied},
		{tls, "listen-metrics-urls", "http://127.0.0.1:1", flagOnly},
		{tls, "listen-peer-urls", "http://10.0.0.1:2380", denied},
		{tls, "advertise-client-urls", "http://127.0.0.1:2379", flagOnly},
		{tls, "advertise-client-urls", "https://n1:2379", used},
		{tls, "initial-advertise-peer-urls", "http://n1:2380", flagOnly},
		{tls, "client-cert-auth", "false", denied},
		{tls, "trusted-ca-file", "other", denied},
		{tls, "client-crl-file", "other", denied},
		{tls, "peer-trusted-ca-file", "other", denied},
		{tls, "peer-cert-allowed-cn", "a,c", denied},
		{tls, "peer-cert-allowed-cn", "a", used},
		{tls, "peer-crl-file", "crl", used},
		{tls, "cert-file", "renewed", used},
		{tls, "tls-min-version", "TLS1.2", denied},
		{tls, "cors", "*", denied},
		{tls, "host-whitelist", "*", denied},
		{tls, "enable-grpc-gateway", "true", denied},
		{tls, "bcrypt-cost", "11", denied},
		{tls, "log-level", "debug", used},

		{plain, "listen-client-urls", "http://0.0.0.0:2379", flagOnly},
		{plain, "listen-client-urls", "https://0.0.0.0:2379", flagOnly},
		{plain, "listen-client-urls", "http://127.0.0.1:1", used},
		{plain, "listen-peer-urls", "http://0.0.0.0:2380", flagOnly},
		{plain, "listen-metrics-urls", "http://0.0.0.0:2381", flagOnly},
		{plain, "enable-pprof", "true", flagOnly},
		{plain, "force-new-cluster", "true", flagOnly},
		{plain, "auth-token", "jwt,sign-method=HS256", flagOnly},
		{plain, "auth-token-ttl", "1h0m0s", flagOnly},
		{plain, "auth-token-ttl", "1m0s", used},
		{plain, "bcrypt-cost", "4", flagOnly},
		{plain, "tls-max-version", "TLS1.2", flagOnly},
		{plain, "tls-min-version", "TLS1.3", used},
		{plain, "cipher-suites", "TLS_RSA_WITH_RC4_128_SHA", flagOnly},
		{plain, "cipher-suites", suite, used},
		{plain, "cors", "*", flagOnly},
		{plain, "cors", "https://a", flagOnly},
		{"auto-tls: true", "auto-tls", "false", flagOnly},
		{plain, "page", "edit", flagOnly},
		{plain, "client-cert-auth", "true", used},
		{plain, "trusted-ca-file", "ca", used},
		{plain, "host-whitelist", "a", used},
		{plain, "name", "n2", used},
		{plain, "quota-backend-bytes", "1000", used},
		{plain, "auto-compaction-retention", "1", used},
		{plain, "initial-cluster-token", "t", used},

		{"listen-client-urls: unix:///tmp/s", "listen-client-urls", "http://127.0.0.1:1", denied},
		{"listen-client-urls: http://0.0.0.0:1", "listen-client-urls", "http://10.0.0.1:1", used},
		{"listen-client-urls: http://0.0.0.0:1", "listen-metrics-urls", "http://0.0.0.0:2", used},
		{"advertise-client-urls: http://n1:2379", "listen-client-urls", "http://0.0.0.0:2379", used},
		{"advertise-client-urls: https://n1:2379", "listen-client-urls", "http://0.0.0.0:2379", flagOnly},
		{"initial-cluster: a=http://a:2380", "listen-peer-urls", "http://0.0.0.0:2380", used},
		{"trusted-ca-file: ca", "listen-client-urls", "https://0.0.0.0:2379", used},
		{"initial-cluster-state: existing", "initial-cluster-state", "new", flagOnly},
		{"initial-cluster-token: a", "initial-cluster-token", "b", flagOnly},
		{"auto-compaction-retention: 72", "auto-compaction-retention", "1", flagOnly},
		{"experimental-corrupt-check-time: 1h", "corrupt-check-time", "1s", flagOnly},
		{"audit-log: a", "audit-log", "/dev/null", flagOnly},
	} {
		path := filepath.Join(t.TempDir(), "f.yml")
		if err := os.WriteFile(path, []byte(test.file), 0o600); err != nil {
			t.Fatal(err)
		}
		variable := strings.ToUpper(strings.ReplaceAll(test.name, "-", "_"))
		for where, want := range map[string]bool{
			"ETCD_" + variable: test.want == used, "BALSA_" + variable: true, "--" + test.name: test.want != denied,
		} {
			in := Input{Environ: []string{"ETCD_CONFIG_FILE=" + path, where + "=" + test.value}}
			if where[0] == '-' {
				in.Flags = map[string]string{test.name: test.value}
			}
			r := load(in)
			said := strings.Join(r.warnings, "\n")
			if len(r.errs) > 0 && (where[0] == '-' || test.name == "client-crl-file") {
				said = r.errs[0].Error()
			}
			got := r.values[test.name].where == where && r.values[test.name].origin != fromDefault
			if got != want || !got && !strings.Contains(said, where) {
				t.Errorf("%s=%s beside %.40q: used %v, want %v: %s", where, test.value, test.file, got, want, said)
			}
		}
	}
}
