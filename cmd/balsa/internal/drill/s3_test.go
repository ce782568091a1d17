package drill

import (
	"crypto/md5"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	s3IP       = "192.0.2.200"
	archiveURL = "s3://backups/prod?endpoint=http://" + s3IP + ":80&region=r"
	bucketPath = "/backups/"
)

// s3Fault is how the S3 server treats a client.
type s3Fault string

const (
	slowDown    s3Fault = "responds with SlowDown"
	webPage     s3Fault = "responds with a maintenance page"
	slowPuts    s3Fault = "completes each upload after 5 seconds"
	otherBucket s3Fault = "is another server, with an empty bucket"
)

// s3 is as much of S3 as an archive uses. It does not authenticate.
type s3 struct {
	mu             sync.Mutex
	objects, other map[string][]byte
	faults         map[string]s3Fault // by the client's IP address
	uploads        []upload
	cold           map[string]bool // objects that are listed, but cannot be read
}

type upload struct{ ip, history string }

func newS3() *s3 {
	return &s3{objects: map[string][]byte{}, other: map[string][]byte{}, faults: map[string]s3Fault{}}
}

// with runs f while no request is served.
func (s *s3) with(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *s3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	ip, _, _ := net.SplitHostPort(r.RemoteAddr)
	var fault s3Fault
	if s.with(func() { fault = s.faults[ip] }); fault == slowPuts && r.Method == http.MethodPut {
		time.Sleep(5 * time.Second) // also if the client has gone
	}
	var status int
	var response []byte
	s.with(func() { status, response = s.respond(r, body, ip, fault) })
	if status == http.StatusOK && fault != webPage && r.URL.Path != bucketPath {
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(response)))
		if r.Header.Get("Range") == "bytes=0-0" && len(response) > 0 {
			status, response = http.StatusPartialContent, response[:1]
		}
	}
	w.Header().Set("Content-Type", "application/xml")
	w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
	w.Header().Set("Content-Length", fmt.Sprint(len(response)))
	w.WriteHeader(status)
	w.Write(response)
}

func (s *s3) respond(r *http.Request, body []byte, ip string, fault s3Fault) (status int, _ []byte) {
	objects, key := s.objects, strings.TrimPrefix(r.URL.Path, bucketPath)
	if fault == otherBucket {
		objects = s.other
	}
	switch data, found := objects[key]; {
	case fault == slowDown:
		return http.StatusServiceUnavailable, []byte("<Error><Code>SlowDown</Code></Error>")
	case fault == webPage:
		return http.StatusOK, []byte("<html><body>Back soon</body></html>")
	case key == "":
		return http.StatusOK, listing(objects, r.FormValue("prefix"), r.FormValue("start-after"))
	case r.Method == http.MethodPut:
		objects[key] = body
		delete(s.cold, key)
		if history := historyOf(key); history != "" && fault != otherBucket {
			s.uploads = append(s.uploads, upload{ip, history})
		}
		return http.StatusOK, nil
	case r.Method == http.MethodDelete:
		delete(objects, key)
		return http.StatusNoContent, nil
	case found && s.cold[key]:
		return http.StatusForbidden, []byte("<Error><Code>InvalidObjectState</Code></Error>")
	case found:
		return http.StatusOK, data
	}
	return http.StatusNotFound, []byte("<Error><Code>NoSuchKey</Code></Error>")
}

// lastHistory returns the history that one of the hosts has uploaded to last.
func (s *s3) lastHistory(hosts []*host) string {
	for _, u := range slices.Backward(s.uploads) {
		if slices.ContainsFunc(hosts, func(h *host) bool { return h.ip == u.ip }) {
			return u.history
		}
	}
	return ""
}

// historyOf returns the history of a log segment or a manifest, or "".
func historyOf(key string) string {
	for _, prefix := range []string{"prod/log/", "prod/full/"} {
		if rest, ok := strings.CutPrefix(key, prefix); ok && !strings.HasSuffix(key, "-trial") {
			return rest[:16]
		}
	}
	return ""
}

func listing(objects map[string][]byte, prefix, after string) []byte {
	type object struct{ Key, ETag string }
	page := struct {
		XMLName  xml.Name `xml:"ListBucketResult"`
		Name     string
		Contents []object
	}{Name: strings.Trim(bucketPath, "/")}
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		if strings.HasPrefix(key, prefix) && key > after {
			page.Contents = append(page.Contents, object{key, fmt.Sprintf("%x", md5.Sum(objects[key]))})
		}
	}
	b, err := xml.Marshal(page)
	must(err)
	return b
}

func (s *s3) hasColdObjects() (found bool) {
	s.with(func() {
		for key := range s.objects {
			found = found || s.cold[key]
		}
	})
	return found
}
