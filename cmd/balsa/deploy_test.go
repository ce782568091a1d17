package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// launch is how a file in the folder deploy starts one member.
type launch struct {
	name string   // of the member
	host string   // the host at which the other members reach it
	args []string // of balsa
	env  []string
	file string // the text of its configuration file, if it has one
}

// deployed returns the members that the files in deploy start, by the system that the files are for.
func deployed(t *testing.T) map[string][]launch {
	return map[string][]launch{
		"systemd":    unitLaunches(t),
		"compose":    composeLaunches(t, readCompose(t)),
		"kubernetes": podLaunches(t, readStatefulSet(t)),
	}
}

func readDeploy(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "deploy", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// find returns what the only group of the expression matches in a file. The test fails if there is no match.
func find(t *testing.T, name, expression string) string {
	t.Helper()
	m := regexp.MustCompile("(?m)" + expression).FindStringSubmatch(readDeploy(t, name))
	if m == nil {
		t.Fatalf("deploy/%s has nothing like %s", name, expression)
	}
	return m[1]
}

// unitLaunches returns the members that the unit starts on three machines. Their configuration files differ as the
// one in deploy says.
func unitLaunches(t *testing.T) (all []launch) {
	command := find(t, "systemd/balsa.service", `^ExecStart=/usr/local/bin/balsa (.*)$`)
	args := strings.Fields(command)
	named := slices.Index(args, "--config-file=/etc/balsa/balsa.yaml")
	if named < 0 {
		t.Fatalf("the unit names another configuration file: %s", command)
	}
	args = slices.Delete(args, named, named+1)
	file := readDeploy(t, "systemd/balsa.yaml")
	cluster := find(t, "systemd/balsa.yaml", `^(initial-cluster: .*)$`)
	for i := 1; i <= 3; i++ {
		name, host := fmt.Sprintf("n%d", i), fmt.Sprintf("10.0.0.%d", i)
		own := strings.NewReplacer(cluster, cluster, "name: n1", "name: "+name, "http://10.0.0.1:", "http://"+host+":")
		all = append(all, launch{name: name, host: host, args: args, file: own.Replace(file)})
	}
	return all
}

// imageLaunch returns what the image starts without any arguments.
func imageLaunch(t *testing.T) launch {
	l := launch{name: "default", host: "localhost", args: []string{find(t, "docker/Dockerfile", `^CMD \["(\w+)"\]$`)}}
	l.env = append(l.env, regexp.MustCompile(`\bETCD_\w+=\S+`).FindAllString(readDeploy(t, "docker/Dockerfile"), -1)...)
	return l
}

type composeFile struct {
	Services map[string]struct {
		Command     []string
		Environment map[string]string
		Volumes     []string
		Healthcheck struct{ Test []string }
	}
}

func readCompose(t *testing.T) (c composeFile) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(readDeploy(t, "docker/compose.yml")), &c); err != nil {
		t.Fatal(err)
	}
	return c
}

func composeLaunches(t *testing.T, c composeFile) (all []launch) {
	for name, s := range c.Services {
		l := imageLaunch(t)
		l.name, l.host = name, name
		if s.Command != nil {
			l.args = s.Command
		}
		for variable, value := range s.Environment {
			l.env = append(l.env, variable+"="+value)
		}
		all = append(all, l)
	}
	slices.SortFunc(all, func(a, b launch) int { return strings.Compare(a.name, b.name) })
	return all
}

type probe struct {
	HTTPGet struct{ Path, Port string } `yaml:"httpGet"`
}

type statefulSet struct {
	Metadata struct{ Name string }
	Spec     struct {
		Replicas    int
		ServiceName string `yaml:"serviceName"`
		Template    struct {
			Spec struct {
				Containers []struct {
					Args           []string
					Resources      struct{ Requests, Limits struct{ Memory string } }
					StartupProbe   probe `yaml:"startupProbe"`
					LivenessProbe  probe `yaml:"livenessProbe"`
					ReadinessProbe probe `yaml:"readinessProbe"`
					Ports          []struct {
						Name          string
						ContainerPort int `yaml:"containerPort"`
					}
				}
			}
		}
	}
}

func readStatefulSet(t *testing.T) (s statefulSet) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(readDeploy(t, "kubernetes/statefulset.yaml")), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

func podLaunches(t *testing.T, s statefulSet) (all []launch) {
	for i := range s.Spec.Replicas {
		l := imageLaunch(t)
		l.name = fmt.Sprintf("%s-%d", s.Metadata.Name, i)
		l.host = l.name + "." + s.Spec.ServiceName
		l.args = nil
		pod := strings.NewReplacer("$(POD_NAME)", l.name, "$(POD_NAMESPACE)", "default")
		for _, arg := range s.Spec.Template.Spec.Containers[0].Args {
			l.args = append(l.args, pod.Replace(arg))
		}
		all = append(all, l)
	}
	return all
}

// TestDeploySettings: "balsa server" knows every flag and variable in the files, and each has the effect that it
// is there for.
func TestDeploySettings(t *testing.T) {
	for system, launches := range deployed(t) {
		if len(launches) != 3 {
			t.Errorf("%s: %d members", system, len(launches))
		}
		for _, l := range launches {
			c, warnings, err := read(t, l.args[1:], l.env, l.file)
			if err != nil || len(warnings) > 0 || l.args[0] != "server" {
				t.Errorf("%s: %s: %q: %v %q", system, l.name, l.args, err, warnings)
				continue
			}
			peer := "http://" + l.host + ":2380"
			if c.config.Name != l.name || c.config.Dir != "/var/lib/balsa" {
				t.Errorf("%s: %s is %q in %s", system, l.name, c.config.Name, c.config.Dir)
			}
			if !slices.Equal(c.peerURLs, []string{peer}) || len(c.cluster) != 3 {
				t.Errorf("%s: %s, reached at %s, is at %q, one of %v", system, l.name, peer, c.peerURLs, c.cluster)
			}
		}
	}
}

// TestDeployJoin: once the cluster runs, the files say what to write in the place of its first members. The server
// accepts that too.
func TestDeployJoin(t *testing.T) {
	unit, container := unitLaunches(t)[1], composeLaunches(t, readCompose(t))[1]
	pod := podLaunches(t, readStatefulSet(t))[1]
	unit.file = strings.ReplaceAll(unit.file, "\ninitial-cluster:", "\n# initial-cluster:")
	unit.file = strings.ReplaceAll(unit.file, "\n# join:", "\njoin:")
	container.env = slices.DeleteFunc(container.env, func(pair string) bool {
		return strings.HasPrefix(pair, "BALSA_INITIAL_CLUSTER=")
	})
	container.env = append(container.env, "BALSA_JOIN="+find(t, "docker/compose.yml", `^  # BALSA_JOIN: (.*)$`))
	i := slices.IndexFunc(pod.args, func(arg string) bool { return strings.HasPrefix(arg, "--initial-cluster=") })
	pod.args[i] = find(t, "kubernetes/statefulset.yaml", `^# .*(--join=\S+)`)
	for _, l := range []launch{unit, container, pod} {
		c, warnings, err := read(t, l.args[1:], l.env, l.file)
		if err != nil || len(warnings) > 0 || len(c.join) == 0 {
			t.Errorf("%s: %q %q: %v %q", l.name, l.args, l.env, err, warnings)
		}
	}
}

// TestImageSettings: without any settings the image keeps its data in its volume, and can be reached from outside
// its container.
func TestImageSettings(t *testing.T) {
	l := imageLaunch(t)
	c, _, err := read(t, l.args[1:], l.env, "")
	if err != nil {
		t.Fatal(err)
	}
	volume := find(t, "docker/Dockerfile", `^VOLUME (.*)$`)
	if c.config.Dir != volume {
		t.Errorf("its data are in %s, not in %s", c.config.Dir, volume)
	}
	if at := append(c.config.ListenClients, c.config.ListenPeer); !slices.Equal(at,
		[]string{"0.0.0.0:2379", "0.0.0.0:2380"}) {
		t.Errorf("it listens at %q", at)
	}
	for name, s := range readCompose(t).Services {
		if !slices.Equal(s.Volumes, []string{name + ":" + volume}) {
			t.Errorf("compose: %s has the volumes %q", name, s.Volumes)
		}
	}
}

// TestUnitExitCodes: systemd does not restart a server that waits for a person.
func TestUnitExitCodes(t *testing.T) {
	want := fmt.Sprintf("%d %d", exitRemoved, exitReplaced)
	if got := find(t, "systemd/balsa.service", `^RestartPreventExitStatus=(.*)$`); got != want {
		t.Errorf("RestartPreventExitStatus is %s, and the codes are %s", got, want)
	}
}

// TestPodMemoryLimit: without a limit a member plans with all memory of its node. Above its request it may be evicted.
func TestPodMemoryLimit(t *testing.T) {
	r := readStatefulSet(t).Spec.Template.Spec.Containers[0].Resources
	if r.Limits.Memory == "" || r.Limits != r.Requests {
		t.Errorf("%+v", r)
	}
}
