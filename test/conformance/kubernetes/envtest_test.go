package kubernetes

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
)

var widgets = schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "widgets"}

// TestEnvtest runs controller-runtime's envtest as docs/operate/testing.md describes it, with a real kube-apiserver.
func TestEnvtest(t *testing.T) {
	useEnvtestAssets(t)
	env := &envtest.Environment{
		CRDs:                     []*apiextensionsv1.CustomResourceDefinition{widgetDefinition()},
		CRDInstallOptions:        envtest.CRDInstallOptions{MaxTime: patience},
		UseExistingCluster:       ptr.To(false),
		ControlPlaneStartTimeout: 3 * patience, ControlPlaneStopTimeout: patience,
	}
	env.ControlPlane.Etcd = &envtest.Etcd{}
	log := captureLog(t, env.ControlPlane.Etcd)
	advertiseLoopback(env.ControlPlane.GetAPIServer())
	config, err := env.Start()
	t.Cleanup(func() {
		if err := env.Stop(); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	// envtest passes the flag only if it finds it in the output of --help.
	if !strings.Contains(log(), "--unsafe-no-fsync disables fsync") {
		t.Error("Balsa runs without --unsafe-no-fsync")
	}
	checkLifeCycle(t, dynamic.NewForConfigOrDie(config).Resource(widgets).Namespace("default"))
}

// TestEnvtestLegacyArguments: older versions of envtest listen for peers on port 0, and leave fsync on.
func TestEnvtestLegacyArguments(t *testing.T) {
	useEnvtestAssets(t)
	for range 2 { // side by side
		etcd := &envtest.Etcd{StartTimeout: patience, StopTimeout: patience}
		etcd.Configure().Set("listen-peer-urls", "http://localhost:0").Disable("unsafe-no-fsync")
		captureLog(t, etcd)
		if err := etcd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := etcd.Stop(); err != nil {
				t.Error(err)
			}
		})
	}
}

// advertiseLoopback lets kube-apiserver start on a host that has no default route.
func advertiseLoopback(api *envtest.APIServer) {
	api.Configure().Set("advertise-address", "127.0.0.1").Set("endpoint-reconciler-type", "none")
}

// useEnvtestAssets makes envtest run Balsa under the name etcd.
func useEnvtestAssets(t *testing.T) {
	if program == "" {
		t.Skip("starts its own server, so it does not run with -endpoints")
	}
	tools := exec.Command("bash", filepath.Join("..", "tools.sh"))
	tools.Stderr = t.Output()
	dir, err := tools.Output()
	if err != nil {
		t.Fatalf("tools.sh: %v", err)
	}
	etcd := filepath.Join(t.TempDir(), "etcd")
	if err := os.Symlink(program, etcd); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBEBUILDER_ASSETS", strings.TrimSpace(string(dir)))
	t.Setenv("TEST_ASSET_ETCD", etcd)
}

// captureLog returns a function that reads the server's log. A failed test prints it.
func captureLog(t *testing.T, etcd *envtest.Etcd) func() string {
	f, err := os.Create(filepath.Join(t.TempDir(), "etcd.log"))
	if err != nil {
		t.Fatal(err)
	}
	etcd.Out, etcd.Err = f, f
	read := func() string {
		text, _ := os.ReadFile(f.Name())
		return string(text)
	}
	t.Cleanup(func() {
		if f.Close(); t.Failed() {
			t.Log(read())
		}
	})
	return read
}

func widgetDefinition() *apiextensionsv1.CustomResourceDefinition {
	anything := &apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: ptr.To(true)}
	return &apiextensionsv1.CustomResourceDefinition{
		ObjectMeta: metav1.ObjectMeta{Name: widgets.GroupResource().String()},
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: widgets.Group, Scope: apiextensionsv1.NamespaceScoped,
			Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: widgets.Resource, Kind: "Widget"},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{
				Name: widgets.Version, Served: true, Storage: true,
				Schema: &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: anything},
			}},
		},
	}
}

// checkLifeCycle does what a controller does: it lists, watches, and writes with optimistic concurrency.
func checkLifeCycle(t *testing.T, client dynamic.ResourceInterface) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	list, err := client.List(ctx, metav1.ListOptions{})
	must(err)
	events, err := client.Watch(ctx, metav1.ListOptions{ResourceVersion: list.GetResourceVersion()})
	must(err)
	defer events.Stop()

	widget := &unstructured.Unstructured{}
	widget.SetGroupVersionKind(widgets.GroupVersion().WithKind("Widget"))
	widget.SetName("w")
	widget, err = client.Create(ctx, widget, metav1.CreateOptions{})
	must(err)
	widget.SetLabels(map[string]string{"size": "large"})
	_, err = client.Update(ctx, widget, metav1.UpdateOptions{})
	must(err)
	widget.SetLabels(map[string]string{"size": "small"})
	if _, err := client.Update(ctx, widget, metav1.UpdateOptions{}); !errors.IsConflict(err) {
		t.Errorf("update of a stale object: got %v, want a conflict", err)
	}
	must(client.Delete(ctx, "w", metav1.DeleteOptions{}))
	expectLifeCycleEvents(t, events)
}

func expectLifeCycleEvents(t *testing.T, events watch.Interface) {
	t.Helper()
	for _, want := range []watch.EventType{watch.Added, watch.Modified, watch.Deleted} {
		if got := <-events.ResultChan(); got.Type != want {
			t.Fatalf("got event %+v, want %s", got, want)
		}
	}
}
