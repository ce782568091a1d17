package serverflags

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/textfile"
)

// daemonArgs is the variable that Debian's etcd.service puts on the command line.
const daemonArgs = "DAEMON_ARGS"

var assignsSetting = lazyregexp.New(`(?m)(^|\r)[ \t]*(export +)?((ETCD|BALSA)_\w+|` + daemonArgs + `)[ \t]*=`)

// MemberInput returns the settings with which a service starts a member, given its flags. Their --config-file may also
// name the service's environment file.
func MemberInput(a *cli.App, args []string) (loader.Input, error) {
	cmd, err := ParseArgs(args)
	if err != nil {
		return loader.Input{}, err
	}
	in := Input(a, cmd)
	path := in.Flags["config-file"]
	text, ok := readEnvironmentFile(path)
	if !ok {
		return in, nil
	}
	service, err := serviceInput(a, path, text)
	if err != nil {
		return in, cli.InputError("--config-file %s: %w", path, err)
	}
	delete(in.Flags, "config-file")
	maps.Copy(service.Flags, in.Flags)
	return service, nil
}

// readEnvironmentFile leaves any other file, and its errors, to package loader.
func readEnvironmentFile(path string) (text string, ok bool) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() { // a pipe cannot be read twice
		return "", false
	}
	b, err := textfile.Read(path, loader.ConfigBytesMax)
	if err != nil {
		return "", false
	}
	// As Debian installs the file, it has only comments.
	return string(b), assignsSetting().Match(b) || isDebianFile(path) && !yamlKey().Match(b)
}

var yamlKey = lazyregexp.New(`(?m)^[ {"]*[a-z-]+"?:`)

func isDebianFile(path string) bool {
	absolute, _ := filepath.Abs(path)
	return strings.HasSuffix(absolute, "/default/etcd")
}

func serviceInput(a *cli.App, path, text string) (in loader.Input, _ error) {
	variables, err := unitVariables(a, path)
	if err != nil {
		return in, err
	}
	ofFile, err := parseEnvironmentFile(text)
	if err != nil {
		return in, err
	}
	maps.Copy(variables, ofFile)
	args, err := splitWords(variables[daemonArgs])
	if err != nil {
		return in, fmt.Errorf("%s: %w", daemonArgs, err)
	}
	cmd, err := ParseArgs(args)
	if err != nil {
		return in, fmt.Errorf("%s: %w", daemonArgs, err)
	}
	in = Input(a, cmd)
	in.Environ = nil
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		in.Environ = append(in.Environ, name+"="+variables[name])
	}
	return in, nil
}

// unitVariables returns the Environment= of the unit that reads a file: Debian's defaults, and this command's own
// environment, which stands for any other unit or drop-in.
func unitVariables(a *cli.App, path string) (map[string]string, error) {
	variables := map[string]string{}
	if isDebianFile(path) {
		host, err := os.Hostname()
		if err != nil {
			return nil, err
		}
		variables["ETCD_NAME"] = host
		variables["ETCD_DATA_DIR"] = "/var/lib/etcd/default"
	}
	for _, pair := range a.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		variables[name] = value
	}
	return variables, nil
}
