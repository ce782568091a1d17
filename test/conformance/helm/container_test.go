package helm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The types are the parts of Kubernetes' API that the tests use.

type podSpec struct {
	NodeName                      string
	TerminationGracePeriodSeconds int
	SecurityContext               struct{ RunAsUser *int }

	InitContainers, Containers []container
	Volumes                    []struct {
		Name      string
		Secret    struct{ SecretName string }
		ConfigMap struct{ Name string }

		PersistentVolumeClaim struct{ ClaimName string }
	}
}

type container struct {
	WorkingDir      string
	SecurityContext struct{ ReadOnlyRootFilesystem bool }

	Command, Args []string
	EnvFrom       []struct {
		SecretRef    struct{ Name string }
		ConfigMapRef struct {
			Name     string
			Optional bool
		}
	}
	Env []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef         struct{ FieldPath string }
			ResourceFieldRef struct{ Resource string }
			SecretKeyRef     struct{ Name, Key string }
		}
	}
	Resources    struct{ Limits struct{ Memory string } }
	VolumeMounts []struct {
		Name, MountPath string
		ReadOnly        bool
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	StartupProbe, LivenessProbe, ReadinessProbe httpProbe
}

type httpProbe struct{ HTTPGet struct{ Path, Port string } }

var probeClient = &http.Client{Timeout: 300 * time.Millisecond, Transport: &http.Transport{}}

func (c container) probe(p httpProbe, ip string) error {
	for _, port := range c.Ports {
		if port.Name == p.HTTPGet.Port {
			url := fmt.Sprintf("http://%s:%d%s", ip, port.ContainerPort, p.HTTPGet.Path)
			return callJSON(probeClient, "GET", ports.Replace(url), "", nil, nil)
		}
	}
	return fmt.Errorf("the container has no port %q", p.HTTPGet.Port)
}

// process returns the process for a command in a container. Like the kubelet, it rereads ConfigMaps and Secrets.
func (k *kubelet) process(ctx context.Context, p *pod, c container, argv []string) (*exec.Cmd, error) {
	variables, err := k.variables(p, c)
	if err != nil {
		return nil, err
	}
	paths, err := k.mount(p, c)
	if err != nil {
		return nil, err
	}
	var pairs, env, args []string
	for name, value := range variables {
		pairs = append(pairs, "$("+name+")", value)
	}
	expand := strings.NewReplacer(pairs...)
	local := func(text string) string { return k.resolve(p, paths.Replace(expand.Replace(text))) }
	for name, value := range variables {
		env = append(env, name+"="+local(value))
	}
	for _, arg := range argv[1:] {
		args = append(args, local(arg))
	}
	if all := strings.Join(slices.Concat(env, args), " "); strings.Contains(all, ".svc") {
		return nil, fmt.Errorf("a host name belongs to no Service: %s", all)
	}
	cmd := command(ctx, env, filepath.Join(bin, strings.TrimPrefix(argv[0], "/usr/local/bin/")), args...)
	cmd.WaitDelay = cmp.Or(p.grace, cmd.WaitDelay)
	return cmd, nil
}

var podHost = regexp.MustCompile(`(balsa(?:-replica)?)-(\d)\.([a-z-]+)-peers(?:\.([a-z]+)\.svc(?:\.cluster\.local)?)?`)

// resolve replaces host names and ports with local ones.
func (k *kubelet) resolve(p *pod, text string) string {
	text = podHost.ReplaceAllStringFunc(text, func(host string) string {
		if m := podHost.FindStringSubmatch(host); m[1] == m[3] && (m[4] == "" || m[4] == k.namespace) {
			return k.podIP(podNumber(m[1] + "-" + m[2]))
		}
		return host
	})
	return ports.Replace(strings.NewReplacer(k.serviceHost(), k.serviceIP(), "0.0.0.0", p.ip).Replace(text))
}

func (k *kubelet) variables(p *pod, c container) (map[string]string, error) {
	// Without an endpoint, a command would reach the real host's port 2379.
	all := map[string]string{"ETCDCTL_ENDPOINTS": "0.0.0.0:2379"}
	for _, from := range c.EnvFrom {
		read, name := k.secret, from.SecretRef.Name
		if name == "" {
			read, name = k.configMap, from.ConfigMapRef.Name
		}
		data, err := read(name)
		if err != nil && !(from.ConfigMapRef.Optional && errors.Is(err, errNotFound)) {
			return nil, err
		}
		for name, value := range data {
			all[name] = value
		}
	}
	for _, v := range c.Env {
		switch from := v.ValueFrom; {
		case from.FieldRef.FieldPath == "metadata.name":
			v.Value = p.name
		case from.FieldRef.FieldPath == "metadata.namespace":
			v.Value = k.namespace
		case from.ResourceFieldRef.Resource == "limits.memory":
			mebibytes, err := strconv.Atoi(strings.TrimSuffix(c.Resources.Limits.Memory, "Mi"))
			if err != nil {
				return nil, err
			}
			v.Value = strconv.Itoa(mebibytes << 20)
		case from.SecretKeyRef.Name != "":
			data, err := k.secret(from.SecretKeyRef.Name)
			if err != nil {
				return nil, err
			}
			v.Value = data[from.SecretKeyRef.Key]
		}
		all[v.Name] = v.Value
	}
	return all, nil
}

// mount writes the container's volumes to directories, and returns the mapping from mount paths to those.
func (k *kubelet) mount(p *pod, c container) (*strings.Replacer, error) {
	root, err := os.MkdirTemp(k.dir, "container")
	if err != nil {
		return nil, err
	}
	var pairs []string
	for _, m := range c.VolumeMounts {
		dir := filepath.Join(root, m.Name)
		if m.Name == "data" {
			dir = k.volume(p.name)
		}
		for _, v := range p.spec.Volumes {
			if claim := v.PersistentVolumeClaim.ClaimName; v.Name == m.Name && claim != "" {
				dir = k.volume(claim)
			}
		}
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
		pairs = append(pairs, m.MountPath, dir)
	}
	paths := strings.NewReplacer(pairs...)
	for _, v := range p.spec.Volumes {
		dir := filepath.Join(root, v.Name)
		if _, err := os.Stat(dir); err != nil {
			continue // this container does not mount it
		}
		read, name := k.secret, v.Secret.SecretName
		if name == "" {
			read, name = k.configMap, v.ConfigMap.Name
		}
		if name == "" {
			continue // an emptyDir
		}
		files, err := read(name)
		for name, text := range files {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(paths.Replace(text)), 0o600))
		}
		if err != nil {
			return nil, err
		}
	}
	return paths, nil
}

func (k *kubelet) configMap(name string) (map[string]string, error) {
	var c struct{ Data map[string]string }
	err := k.api.call("GET", k.path("/api/v1", "configmaps/"+name), nil, &c)
	return c.Data, err
}

func (k *kubelet) secret(name string) (map[string]string, error) {
	var s struct{ Data map[string][]byte }
	err := k.api.call("GET", k.path("/api/v1", "secrets/"+name), nil, &s)
	data := map[string]string{}
	for key, value := range s.Data {
		data[key] = string(value)
	}
	return data, err
}
