#!/usr/bin/env bash
# Installs Kubernetes' servers, kubeadm, kubectl and helm from conda-forge, and prints the directory they are in.
#
# usage: tools.sh
#
# They go into balsa-conformance in the user's cache directory, or into $BALSA_CONFORMANCE_CACHE, unless they are there
# already. $BALSA_KUBE_TOOLS names a directory that has these programs: then nothing is installed.
set -eu -o pipefail
kubernetes=1.34.3
helm=4.2.0

fail() {
	echo "tools.sh: $*" >&2
	exit 1
}

cache=${BALSA_CONFORMANCE_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/balsa-conformance}
prefix=$cache/kubernetes-$kubernetes-helm-$helm
bin=${BALSA_KUBE_TOOLS:-$prefix/bin}

if [ -z "${BALSA_KUBE_TOOLS:-}" ]; then
	mkdir -p "$cache"
	# Without the lock, one test could delete the installation that another is making.
	exec 9>"$prefix.lock"
	if command -v flock >/dev/null; then flock 9; fi
	# Without the marker, an interrupted installation would pass for a complete one.
	if [ ! -e "$prefix/.installed" ]; then
		command -v micromamba >/dev/null ||
			fail "micromamba not found: install it, or set BALSA_KUBE_TOOLS to a directory that has the programs"
		rm -rf "$prefix"
		micromamba create -q -y -p "$prefix" --override-channels -c conda-forge \
			"kubernetes-server=$kubernetes" "kubernetes-client=$kubernetes" "kubernetes-helm=$helm" >&2
		touch "$prefix/.installed"
	fi
fi

for program in kube-apiserver kube-controller-manager kubeadm kubectl helm; do
	[ -x "$bin/$program" ] || fail "$program is not in $bin: put it there, or set BALSA_KUBE_TOOLS to another directory"
done
cd "$bin" && pwd
