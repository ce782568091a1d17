#!/usr/bin/env bash
# Builds the real etcd, etcdctl and etcdutl that Balsa is compared with, and prints the folder they are in.
#
# usage: build.sh [NAME...]  etcd-3.7 etcdctl-3.7 etcdutl-3.7 etcd-3.6 etcdctl-3.6 etcd-3.5 etcdutl-3.5; all by default
#
# The folder is balsa-conformance in the user's cache folder, or $BALSA_CONFORMANCE_CACHE. What is there already is not
# built again. The sources come from the Go module proxy; tools/*.mod and *.sum fix every version. "go install" refuses
# etcd's modules, because they replace each other by paths; as tools of another module they build.
#
# The names etcd-3.4 and etcdctl-3.4 come from conda-forge, with micromamba: that release is no Go module.
set -eu -o pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
folder=${BALSA_CONFORMANCE_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/balsa-conformance}
mkdir -p "$folder"
cd "$here"

# install_old links the program last, so an interrupted installation is repeated.
install_old() {
	[ ! -x "$folder/$1" ] || return 0
	local prefix
	prefix=$(mktemp -d "$folder/conda.XXXXXX")/etcd
	micromamba create -q -y -p "$prefix" --override-channels -c conda-forge etcd=3.4.16 >&2
	ln -sfn "$prefix/bin/etcd" "$folder/etcd-3.4"
	ln -sfn "$prefix/bin/etcdctl" "$folder/etcdctl-3.4"
}

[ $# -gt 0 ] || set -- etcd-3.7 etcdctl-3.7 etcdutl-3.7 etcd-3.6 etcdctl-3.6 etcd-3.5 etcdutl-3.5
for name; do
	modfile=tools/etcd-${name#*-}.mod
	case $name in
	etcd-3.4 | etcdctl-3.4)
		install_old "$name"
		continue
		;;
	etcd-*) package=go.etcd.io/etcd/server/v3 ;;
	etcdutl-*) package=go.etcd.io/etcd/etcdutl/v3 ;;
	etcdctl-*) package=go.etcd.io/etcd/etcdctl/v3 ;;
	*) modfile= ;;
	esac
	[ -f "$modfile" ] || { echo "build.sh: $name is none of the programs that it builds" >&2; exit 2; }
	version=$(awk -v package="$package" '$1 == package && NF > 1 { print $2; exit }' "$modfile")
	target=$folder/$name-$version
	if [ ! -x "$target" ]; then
		echo "building $name, $version" >&2
		go build -modfile="$modfile" -ldflags="-s -w" -o "$target.$$" "$package"
		mv "$target.$$" "$target" # at once: an interrupted build leaves no half program behind
	fi
	ln -sfn "${target##*/}" "$folder/$name"
done
echo "$folder"
