#!/usr/bin/env bash
# build-kubernetes.sh VERSION DIR builds the control plane of a release of Kubernetes, such as 1.35.12, into DIR/bin, and says how long each program takes.
# `go install` cannot: Kubernetes requires its sister modules at v0.0.0, and only a main module may replace them.
set -euo pipefail
version=$1
IFS=. read -r major minor patch <<<"$version"
mkdir -p "$2/bin"
cd "$2"
export CGO_ENABLED=0 GOFLAGS='-mod=mod -trimpath -buildvcs=false'

for program in kube-apiserver kube-controller-manager kube-scheduler; do
	[[ -x bin/$program ]] && continue
	printf 'module controlplane\ngo 1.27\nrequire k8s.io/kubernetes v%s\n' "$version" >go.mod
	awk -v sister="v0.$minor.$patch" '$2 == "=>" { print "replace", $1, "=>", $1, sister }' "$(cd / && go list -m -f '{{.GoMod}}' "k8s.io/kubernetes@v$version")" >>go.mod
	go list -deps "k8s.io/kubernetes/cmd/$program" >/dev/null # downloads are not timed
	stamp='-X k8s.io/component-base/version'
	TIMEFORMAT="$program $version: %0R s, with %0U + %0S s of CPU"
	time go build -ldflags "-s -w $stamp.gitVersion=v$version $stamp.gitMajor=$major $stamp.gitMinor=$minor" -o bin/ "k8s.io/kubernetes/cmd/$program"
done
