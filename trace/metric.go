package trace

// Metric describes a value that a member exports. Its name and help text follow Prometheus conventions, and suit other
// systems as well.
type Metric struct {
	Name string // with its unit; it ends with _total if the metric is a Counter
	Help string
	// Counter: the value only increases, until the member restarts. Other metrics are gauges.
	Counter bool
	// Label names the dimension of the metric, such as "peer" or "outcome". If it is empty, there is one value.
	Label string
	// Shared: all groups of a process share the value. For other metrics, the values of several groups can be summed.
	Shared bool
}

// Sink receives a member's metrics and passes them to a monitoring system.
type Sink interface {
	// Value is called once for each value. label is the value of Metric.Label, such as a peer's ID, or empty if the
	// metric has no label.
	Value(m Metric, label string, value float64)
}
