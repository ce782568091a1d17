// Package alerts checks the metrics of real clusters against the alert rules and dashboards written for them: etcd's,
// unchanged from its source, and Balsa's own in the deploy directory. It has only tests, and is a separate module
// because Prometheus' query engine has many dependencies.
//
// A test simulates hours in seconds. It performs some action, and scrapes all members. It timestamps the samples half a
// minute after the previous ones, and has Prometheus' engine evaluate each rule at that time (history_test.go,
// rules_test.go). So counters keep their meaning: whatever happens between two scrapes happens in half a minute.
// Durations are those that the members have measured.
//
// The real etcd is run first. So if a rule fires or a panel stays empty, the cause is Balsa and not the test.
package alerts
