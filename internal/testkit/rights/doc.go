// Package rights is for tests. It has a table of all calls of etcd's API, and says which users may make them. The tests
// of package server hold Balsa against the table, and those of conformance the real etcd.
//
// table.txt has a line for each call, with a column for each of Users:
//
//	KV/Range key:"b"  | who no yes ...
//
// "yes" says that the user may make the call, whatever comes of it. "no" is etcd's "permission denied", and "who" its
// "user name is empty". In a request, USER stands for the user's name, and OWN and FOREIGN for the ids of two leases:
// with OWN comes a key in the range that roles allow, with FOREIGN one that only root may write.
package rights
