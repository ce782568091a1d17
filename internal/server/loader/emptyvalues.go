package loader

import "fmt"

// A failed export leaves an empty file, and a template or a shell an empty value for an unset variable. With the
// defaults in their place, a member would bootstrap a cluster of its own, or overlook its data directory.

// findEmptyValue describes a setting that is empty and decides where a server finds its data or its cluster, or
// returns "". An empty wal-dir does not count: kubeasz and etcd's sample file mean the default by it.
func (r *Draft) findEmptyValue(f *configFile) string {
	isSet := func(name string) bool { return r.values[name].value != "" && r.values[name].origin != fromDefault }
	hasKeys := len(f.emptyKeys)+len(f.unknowns) > 0
	if f.path != "" && len(f.values) == 0 && (!hasKeys || !isSet("data-dir")) {
		return fmt.Sprintf("--config-file %s sets nothing", f.path)
	}
	var names []string
	if !isSet("data-dir") {
		names = append(names, "data-dir")
	}
	if !isSet("data-dir") && !isSet("fallback-data-dir") { // the default directory depends on them
		names = append(names, "name", "config-file")
	}
	// An application may pass on its own flags, whether they are set or not.
	if !isSet("initial-cluster") && !isSet("join") && !r.in.Embedded {
		names = append(names, "initial-cluster", "join")
	}
	for _, name := range names {
		if isSet(name) || name == "config-file" && f.path != "" {
			continue
		}
		for _, g := range append(r.in.variablesFor(name), r.emptyKeys[name], r.values[name]) {
			if g.origin != fromDefault && g.value == "" && !r.meansDefault(name, g) {
				return g.where + " has no value"
			}
		}
	}
	return ""
}

// meansDefault reports whether an empty value is how a template for etcd describes a single member.
func (r *Draft) meansDefault(name string, g sourcedValue) bool {
	isPassed := func(name string) bool { return r.values[name].origin > fromFile }
	switch {
	case g.where == "ETCD_INITIAL_CLUSTER":
		// Bitnami's image always exports it. A template that has lost its list still has the token or the state.
		return !isPassed("initial-cluster-token") && !isPassed("initial-cluster-state")
	case g.origin != fromFile:
		return false
	case name == "data-dir":
		// etcd's sample file has both keys without a value. A template for a real member gives it a name.
		_, hasEmptyList := r.emptyKeys["initial-cluster"]
		return hasEmptyList && r.values["name"].origin == fromFile && r.values["name"].value == "default"
	}
	return name == "initial-cluster"
}
