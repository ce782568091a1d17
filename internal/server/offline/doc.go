// Package offline works on the data directory of a stopped member, which may be corrupt. A [Dir] verifies its files,
// salvages a server's keys, and applies a recovery plan. Only Apply, Abort and MarkMoved change the directory.
//
// The packages below it have the rest of what the commands do without a running member. Each loss has its own:
//
//	What is lost                       Command                 Start reading at
//	the cluster; a snapshot remains    balsa snapshot restore  manualrestore.FromSnapshot
//	the cluster; an archive remains    balsa backup restore    manualrestore.FromArchive
//	the quorum; some members remain    balsa recover           package survivors
//	parts of the last data directory   balsa data salvage      Dir.Salvage
//	writes during a copy of the files  balsa snapshot restore  ReadLiveCopy
//
// Package undo brings back keys in a running cluster, and start/migration/rollback returns a member to etcd. A server
// replaces its own lost directory, or restores itself: see start/starter and start/autorestore.
//
// They share these packages:
//
//   - restore writes and verifies the data directory of a new cluster, from any source.
//   - backup reads a snapshot file or an intact data directory into a store, and saves and writes snapshot files.
//   - archives lists and verifies the archive of a continuous backup, and compares it with other data.
//   - appdata recognizes the files of an application that embeds the library, which none of them can read.
//
// Nothing here prints. An [Env] takes the warnings and the progress, and a badinput.Error blames the operator's input.
package offline
