package loader

import (
	"maps"
	"slices"
	"strings"
)

// reaction is how the server handles an etcd setting that Balsa lacks.
type reaction int

const (
	noEffect    reaction = iota // a warning: Balsa has nothing that the setting could change
	unsupported                 // a warning: the feature is missing, but the cluster is as safe without it
	// rejection is an error: the cluster would be less safe than configured, or would be a different cluster.
	rejection
	silent      // nothing
	renamedFlag // no message: renamed maps it to the equivalent setting
)

// etcdFlag is a flag that Balsa lacks, from etcd 3.7 or from an older version whose files and scripts are still in use.
// The server parses all of them, so whatever starts etcd also starts Balsa, or gets an error that explains why not.
type etcdFlag struct {
	reaction reaction
	isBool   bool     // the flag needs no value
	harmless []string // values that match what Balsa does anyway
	advice   string   // for rejection: the consequence, and what to do
}

const (
	discoveryRejected = "list the members in --initial-cluster, or add this one to a running cluster with --join"
	proxyRejected     = "the server would run as a member, not as a proxy; remove the setting"
)

// etcdFlags are these flags, by name.
var etcdFlags = func() map[string]etcdFlag {
	all := map[string]etcdFlag{}
	add := func(f etcdFlag, names string) {
		for _, name := range strings.Fields(names) {
			f.isBool = slices.Contains(etcdSwitches, name)
			all[name] = f
		}
	}
	add(etcdFlag{reaction: noEffect}, `
		snapshot-count max-snapshots max-wals initial-election-tick-advance backend-bbolt-freelist-type
		backend-batch-interval
		backend-batch-limit raft-read-timeout raft-write-timeout strict-reconfig-check pre-vote
		bootstrap-defrag-threshold-megabytes snapshot-catchup-entries compaction-batch-limit
		compaction-sleep-interval v2-deprecation log-package-levels downgrade-check-time
		discovery-fallback discovery-proxy discovery-srv-name discovery-dial-timeout discovery-request-timeout
		discovery-keepalive-time discovery-keepalive-timeout discovery-insecure-transport
		discovery-insecure-skip-tls-verify
		discovery-cert discovery-key discovery-cacert discovery-user discovery-password
		peer-skip-client-san-verification
		proxy-failure-wait proxy-refresh-interval proxy-dial-timeout proxy-write-timeout
		proxy-read-timeout
		experimental-enable-v2v3 experimental-compaction-batch-limit experimental-compaction-sleep-interval
		experimental-peer-skip-client-san-verification experimental-downgrade-check-time
		experimental-txn-mode-write-with-shared-buffer experimental-bootstrap-defrag-threshold-megabytes
		experimental-stop-grpc-service-on-defrag experimental-snapshot-catchup-entries
		experimental-snapshot-catch-up-entries`)
	add(etcdFlag{reaction: unsupported}, `
		socket-reuse-port socket-reuse-address
		enable-log-rotation log-rotation-config-json enable-distributed-tracing distributed-tracing-address
		distributed-tracing-service-name distributed-tracing-instance-id distributed-tracing-sampling-rate
		warning-apply-duration memory-mlock
		enable-v2 debug experimental-enable-lease-checkpoint experimental-enable-lease-checkpoint-persist
		experimental-memory-mlock experimental-warning-apply-duration
		experimental-enable-distributed-tracing
		experimental-distributed-tracing-address experimental-distributed-tracing-service-name
		experimental-distributed-tracing-instance-id experimental-distributed-tracing-sampling-rate`)
	add(etcdFlag{reaction: noEffect}, obsoleteFlags)
	add(etcdFlag{reaction: noEffect, harmless: []string{"zap"}}, "logger")
	add(etcdFlag{reaction: renamedFlag}, strings.Join(slices.Collect(maps.Keys(renamed)), " "))
	add(etcdFlag{reaction: rejection, advice: proxyRejected}, "proxy")
	add(etcdFlag{reaction: rejection, advice: discoveryRejected},
		"discovery discovery-endpoints discovery-token discovery-srv")
	return all
}()

// obsoleteFlags are the flags that etcd itself accepts and ignores.
const obsoleteFlags = `
	cluster-active-size cluster-remove-delay cluster-sync-interval config force max-result-buffer max-retry-attempts
	peer-heartbeat-interval peer-election-timeout retry-interval snapshot v vv test.coverprofile test.outputdir`

// etcdSwitches are the flags that need no value.
var etcdSwitches = strings.Fields(`
	initial-election-tick-advance socket-reuse-port socket-reuse-address strict-reconfig-check pre-vote
	discovery-insecure-transport discovery-insecure-skip-tls-verify
	peer-skip-client-san-verification enable-log-rotation enable-distributed-tracing memory-mlock
	enable-v2 debug
	experimental-initial-corrupt-check experimental-compact-hash-check-enabled experimental-enable-lease-checkpoint
	experimental-enable-lease-checkpoint-persist experimental-peer-skip-client-san-verification
	experimental-memory-mlock
	experimental-txn-mode-write-with-shared-buffer experimental-stop-grpc-service-on-defrag
	experimental-enable-distributed-tracing` + obsoleteFlags)

// reactionTo returns how a value is handled. An empty value, or one that disables something, is accepted silently.
func (f etcdFlag) reactionTo(value string) reaction {
	value = strings.ToLower(unquoted(value))
	if slices.Contains([]string{"", "false", "off"}, value) || slices.Contains(f.harmless, value) {
		return silent
	}
	if on, err := ParseBool(value); f.isBool && err == nil && on == "false" {
		return silent
	}
	if f.reaction != rejection && (value == "0" || value == "0s") { // zero disables a timeout or a limit
		return silent
	}
	return f.reaction
}

// sections are the parts of etcd's configuration file whose keys are not flag names, each with the prefix that turns a
// key into one.
var sections = map[string]string{
	clientSection: "", peerSection: "peer-", "discovery-config": "discovery-", "socket-options": "socket-",
}

const (
	clientSection = "client-transport-security"
	peerSection   = "peer-transport-security"
)

// sectionFlag returns the name of the flag that does the same as a key of a section.
func sectionFlag(section, key string) string {
	name := strings.TrimPrefix(key, sections[section])
	switch {
	case section == clientSection && (strings.HasPrefix(name, "allowed-") || name == "crl-file"):
		return strings.Replace("client-cert-"+strings.TrimSuffix(name, "s"), "cert-crl", "crl", 1)
	case strings.HasPrefix(name, "allowed-"): // in etcd's sections these names lack "cert-"
		name = strings.TrimSuffix("cert-"+name, "s")
	case name == "username":
		name = "user"
	case name == "skip-client-san-verification":
		return "peer-" + name
	}
	return sections[section] + name
}
