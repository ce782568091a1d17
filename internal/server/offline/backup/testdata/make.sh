#!/usr/bin/env bash
# Makes the samples of this folder: what one version of etcd stores of a few writes.
#
# usage: make.sh VERSION ETCD ETCDCTL    ETCD and ETCDCTL are the programs
#
# VERSION-snapshot.gz is the file that "etcdctl snapshot save" wrote.
#
# VERSION-folder.tar.gz is the data folder of the same etcd. That etcd was killed after a few more writes, which are
# only in its log. The files of the log end with zeros, of which only one sector is kept.
#
# VERSION.txt has two answers of "etcdctl endpoint hashkv": the first at the snapshot, the second after the etcd ran
# again in the folder.
set -eu -o pipefail
version=$1 etcd=$2 etcdctl=$3
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
read -r port peer <<<"$(python3 -c '
import socket
s = [socket.create_server(("127.0.0.1", 0)) for _ in range(2)]
print(*[x.getsockname()[1] for x in s])')"
export ETCDCTL_API=3
ctl() { "$etcdctl" --endpoints="127.0.0.1:$port" "$@"; }
run() {
	"$etcd" --name=a --data-dir="$1" \
		--listen-client-urls="http://127.0.0.1:$port" --advertise-client-urls="http://127.0.0.1:$port" \
		--listen-peer-urls="http://127.0.0.1:$peer" --initial-advertise-peer-urls="http://127.0.0.1:$peer" \
		--initial-cluster="a=http://127.0.0.1:$peer" --backend-batch-interval=10m >>log 2>&1 &
	process=$!
	until ctl get a >/dev/null 2>&1; do sleep 0.1; done
}
hash() { ctl endpoint hashkv -w json | tr -d ' \n' | sed 's/.*"hash":\([0-9]*\).*/\1/'; }

run data
lease=$(ctl lease grant 600 | awk '{ print $2 }')
for i in $(seq 30); do ctl put "key$((i % 7))" "value$i" >/dev/null; done
ctl put leased x --lease="$lease" >/dev/null
ctl del key3 >/dev/null
printf 'version("key1") > "0"\n\nput key1 then\nput key8 then\ndel key2\n\n\n' | ctl txn >/dev/null
ctl compaction 20 >/dev/null
ctl put after y >/dev/null
{
	echo "snapshot $(hash)"
	ctl snapshot save snapshot >/dev/null 2>&1
	sleep 0.3
	for i in $(seq 20); do ctl put "late$((i % 3))" "value$i" >/dev/null; done
	ctl put late x --lease="$lease" >/dev/null
	kill -9 "$process"
	wait "$process" 2>/dev/null || true
	cp -r data killed
	run data
	echo "folder $(hash)"
	kill "$process"
	wait "$process" 2>/dev/null || true
} >"$here/$version.txt"
rm -f killed/member/wal/*.tmp
python3 - killed/member/wal/*.wal <<'CUT'
import sys
for name in sys.argv[1:]:
    b = open(name, "rb").read()
    used = len(b.rstrip(b"\0"))
    open(name, "wb").write(b[:used + 512])
CUT
gzip -9nc snapshot >"$here/$version-snapshot.gz"
tar -C killed -cf - --owner=0 --group=0 member | gzip -9n >"$here/$version-folder.tar.gz"
