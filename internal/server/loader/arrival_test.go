package loader

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// ownValues has, for each of ownSettings, a value that differs from sharedBase in its effect.
var ownValues = strings.Fields(`name=x listen-client-urls=https://127.0.0.1:3 advertise-client-urls=https://a:1
	listen-peer-urls=https://127.0.0.1:4 listen-metrics-urls=http://127.0.0.1:5
	initial-advertise-peer-urls=https://127.0.0.1:6 listen-client-http-urls=https://127.0.0.1:7 cert-file=./a.crt
	key-file=./a.key client-cert-file=a.crt client-key-file=a.key auto-tls=true self-signed-cert-validity=2
	host-whitelist=a peer-cert-file=./a.crt peer-key-file=./a.key peer-client-cert-file=a.crt peer-client-key-file=a.key
	peer-server-name=a peer-client-cert-auth=true peer-auto-tls=true data-dir=x fallback-data-dir=x wal-dir=x
	store=memory memory=100MiB store-cache-bytes=1MiB max-client-answer-bytes=1MiB scrub-interval=1h
	audit-log-bytes=2GiB grpc-keepalive-interval=1h grpc-keepalive-timeout=1s leader-priority=1 replica=true
	auto-reroute=false shutdown-quorum-wait=1s initial-cluster=default=https://127.0.0.1:2 initial-cluster-token=x
	initial-cluster-state=existing join=127.0.0.1:8 auto-replace=true force-new-cluster=true backup-identity-file=x
	backup-history=x enable-grpc-gateway=false cors=https://a page=read enable-pprof=true metrics=basic log-level=warn
	log-format=console log-outputs=stdout warning-unary-request-duration=1s unsafe-bootstrap=true
	placeholder-db=true`)

// TestEveryFlagArrives finds a row that stores nothing, or stores its value in the field of another row. tidy's
// TestEverySettingIsUsed follows each field from there.
func TestEveryFlagArrives(t *testing.T) {
	writeSharedFiles(t)
	base := fieldsAfterLoad(t, "")
	changedBy := map[string]string{} // the flag for each set of changed fields
	for _, change := range slices.Concat(sharedSettings, ownValues) {
		name, _, _ := strings.Cut(change, "=")
		var changed []string
		for field, value := range fieldsAfterLoad(t, change) {
			if value != base[field] {
				changed = append(changed, field)
			}
		}
		slices.Sort(changed)
		fields := strings.Join(changed, " ")
		if fields == "" {
			t.Errorf("--%s changes no field", change)
		} else if other := changedBy[fields]; other != "" {
			t.Errorf("--%s and --%s both change only %s", other, name, fields)
		}
		changedBy[fields] = name
	}
	if tested := len(sharedSettings) + len(ownValues); tested != len(All) {
		t.Errorf("%d of %d settings have a value: add the new one to sharedSettings or ownValues", tested, len(All))
	}
}

// fieldsAfterLoad returns the text of each field of the Server, by its path, before the flags are combined.
func fieldsAfterLoad(t *testing.T, change string) map[string]string {
	fields := map[string]string{}
	var add func(path string, v reflect.Value)
	add = func(path string, v reflect.Value) {
		switch v.Kind() {
		case reflect.Struct:
			for field, value := range v.Fields() {
				add(path+"."+field.Name, value)
			}
		case reflect.Func, reflect.Pointer:
			fields[path] = fmt.Sprint(v.IsNil())
		default:
			fields[path] = fmt.Sprint(v)
		}
	}
	r := loadWith(input(t, sharedArgs(change), nil), func(*Draft) {})
	if len(r.errs) > 0 {
		t.Fatalf("%s: %v", change, r.errs)
	}
	add("", reflect.ValueOf(*r.settings))
	return fields
}
