package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// garage is a real S3 server on loopback, with the bucket "backups".
type garage struct {
	process
	endpoint    string
	credentials []string // the whole environment of its clients
}

const garageConfig = `metadata_dir = "%[1]s/meta"
data_dir = "%[1]s/data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = "%[2]s"
rpc_public_addr = "%[2]s"
rpc_secret = "%[4]s"
[s3_api]
s3_region = "garage"
api_bind_addr = "%[3]s"
`

// startGarage skips the test unless GARAGE names the program, as in the suite backup of .ci/run.
func startGarage(t *testing.T) *garage {
	t.Helper()
	program := os.Getenv("GARAGE")
	if program == "" {
		t.Skip("needs an S3 server: bash .ci/run backup")
	}
	dir, address := t.TempDir(), loopback.Address(t)
	key, secret := "GK"+strings.Repeat("1", 24), strings.Repeat("5e", 32)
	config := filepath.Join(dir, "garage.toml")
	text := fmt.Appendf(nil, garageConfig, dir, loopback.Address(t), address, secret)
	if err := os.WriteFile(config, text, 0o600); err != nil {
		t.Fatal(err)
	}
	g := &garage{
		process: process{&proctest.Member{Name: "garage", Binary: program, Args: []string{"server"},
			Env: []string{"GARAGE_CONFIG_FILE=" + config, "RUST_LOG=error"}}},
		endpoint:    "http://" + address,
		credentials: []string{"AWS_ACCESS_KEY_ID=" + key, "AWS_SECRET_ACCESS_KEY=" + secret},
	}
	g.start(t)
	admin := func(command string) (out []byte) {
		await(t, "garage "+command, func() bool {
			cmd := exec.Command(program, strings.Fields(command)...)
			cmd.Env = g.Env
			var err error
			out, err = cmd.Output()
			return err == nil
		})
		return out
	}
	admin("layout assign --zone test --capacity 1G " + string(admin("node id --quiet")[:16]))
	admin("layout apply --version 1")
	admin("bucket create backups")
	admin("key import --yes " + key + " " + secret)
	admin("bucket allow backups --read --write --key " + key)
	return g
}

func (g *garage) url(path string) string {
	return "s3://" + path + "?region=garage&endpoint=" + g.endpoint
}

// balsa runs a command with the credentials, and returns its output.
func (g *garage) balsa(t *testing.T, args ...string) string {
	t.Helper()
	p := &process{&proctest.Member{Binary: binary(t), Args: args, Env: g.credentials}}
	if code := p.end(t); code != 0 {
		t.Fatalf("%q exits with %d: %s", args, code, p.Log)
	}
	return p.Log.String()
}
