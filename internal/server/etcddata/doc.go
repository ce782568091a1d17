// Package etcddata reads the files of etcd 3.4 to 3.7: the db, the WAL and the membership. It also writes a db file.
package etcddata
