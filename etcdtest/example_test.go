package etcdtest_test

import (
	"log"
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

// In real code this is the body of TestMain(m *testing.M).
func ExampleOpen() {
	var endpoint string // a variable of the package, for all its tests
	_ = func(m *testing.M) {
		s, err := etcdtest.Open(map[string]string{"max-txn-ops": "1024"})
		if err != nil {
			log.Fatal(err)
		}
		defer s.Close()
		endpoint = s.URL()
		m.Run()
	}
	_ = endpoint
}
