#!/usr/bin/env bash
# sandbox.sh COMMAND... runs a command as process 1 in new mount, pid, cgroup, IPC and UTS namespaces. The caller
# provides the network namespace. The command sees only a new cgroup, which is removed when it ends. /sys and the
# kernel settings are read-only, except for those of the network namespace. Sandboxes can be nested.
set -euo pipefail
hierarchies=$(awk -F: '$2 { print $2 }' /proc/self/cgroup) # of cgroup v1; none if the machine has only v2

if (($$ == 1)); then
	umount --recursive /sys # not only covered: the kubelet finds cgroups in the mount table
	mount -t sysfs -o ro sysfs /sys
	mount -t tmpfs tmpfs /sys/fs/cgroup
	for h in $hierarchies; do
		mount --mkdir -t cgroup -o "$h" cgroup "/sys/fs/cgroup/${h#name=}"
	done
	if [[ ! $hierarchies ]]; then # in v2, a cgroup with processes cannot pass on controllers
		mount -t cgroup2 cgroup2 /sys/fs/cgroup
		mkdir /sys/fs/cgroup/init
		echo 1 >/sys/fs/cgroup/init/cgroup.procs
		sed 's/\w\+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
	fi
	mount --bind /proc/sys/net /proc/sys/net
	mount --rbind /proc/sys /proc/sys
	mount -o remount,bind,ro /proc/sys
	exec "$@"
fi

name=chronik-test.$SRANDOM
groups=()
while IFS=: read -r _ h path; do
	[[ ! $h ]] || groups+=("/sys/fs/cgroup/${h#name=}${path%/}/$name")
done </proc/self/cgroup
[[ $hierarchies ]] || groups=("/sys/fs/cgroup/$name")

finish() {
	set +e
	trap '' INT TERM HUP PIPE
	jobs -p | xargs -r kill -KILL
	for _ in {1..100}; do # until the kernel has ended all processes
		for g in "${groups[@]}"; do [[ ! -d $g ]] || find "$g" -type d -delete; done 2>/dev/null
		ls -d "${groups[@]}" 2>/dev/null | grep -q . || return
		sleep 0.1
	done
	echo "failed to remove the cgroups $name" >&2
	exit 1
}
trap finish EXIT
trap 'exit 1' INT TERM HUP
mkdir "${groups[@]}"
(
	for g in "${groups[@]}"; do
		[[ ! $hierarchies || ! -e $g/cpuset.cpus ]] || for f in cpus mems; do cat "$g/../cpuset.$f" >"$g/cpuset.$f"; done
		[[ ! -e $g/cpu.shares ]] || echo 4096 >"$g/cpu.shares" # by default, all its processes would count as one
		echo $BASHPID >"$g/cgroup.procs"
	done
	export SANDBOX_PID=$BASHPID # for nsenter
	exec unshare --pid --cgroup --ipc --uts --mount-proc --kill-child "$0" "$@"
) &
wait $!
