package origin

import "testing"

// TestSimilarRequests: each differs from an accepted or a rejected one in a single detail.
func TestSimilarRequests(t *testing.T) {
	const link = "Referer: http://other.example/|"
	p := NewPolicy([]string{"", "http://one.example", "https://two.example:443"}, nil)
	for _, test := range []struct {
		line, headers string
		want          bool
	}{
		{"POST http://10.0.0.1/v3/kv/put", "Origin: https://two.example", true},
		{"POST http://10.0.0.1/v3/kv/put", "Origin: https://one.example", false},
		{"POST http://10.0.0.1/v3/kv/put", "Origin: http://one.example:443", false},
		{"POST http://10.0.0.1/v3/kv/put", "Origin: https://two.example:80", false},
		{"POST http://10.0.0.1/v3/kv/put", "Origin: https://two.example.other.example", false},
		{"GET http://10.0.0.1/metrics", "Sec-Fetch-Site: cross-site", false},
		{"GET http://db.localhost/metrics", window, true},
		{"GET http://notlocalhost/metrics", window, false},
		{"GET /metrics", window, false},
		{"HEAD http://other.example/metrics", "Accept-Language: en", false},
		{"GET http://10.0.0.1/", link + window, true},
		{"GET http://10.0.0.1/", link + chrome + "Accept: image/*", false},
		{"POST http://10.0.0.1/", link + window, false},
		{"GET http://10.0.0.1/", window + "Origin: http://other.example", false},
	} {
		if err := p.Check(request(test.line, test.headers)); (err == nil) != test.want {
			t.Errorf("%s with %s: got %v", test.line, test.headers, err)
		}
	}
}
