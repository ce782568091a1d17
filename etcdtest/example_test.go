package etcdtest_test

import (
	"net/http"
	"testing"

	"github.com/balsa-raft/balsa/etcdtest"
)

// In real code this is the body of TestHealth(t *testing.T).
func ExampleStart() {
	_ = func(t *testing.T) {
		endpoint := etcdtest.Start(t) // for etcd's Go client: clientv3.NewFromURL(endpoint)

		response, err := http.Get(endpoint + "/health")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Errorf("health check: %s", response.Status)
		}
	}
}
