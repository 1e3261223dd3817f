package budget

import (
	"testing"
	"testing/fstest"
)

func TestLimitsComeFromTheOwnCgroup(t *testing.T) {
	const (
		v2       = "30 1 0:9 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw\n"
		v1Memory = "31 1 0:9 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
		v1CPU    = "32 1 0:9 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n"
	)
	machine := Process{MemoryBytes: 9000, CPUs: 64}
	for name, c := range map[string]struct {
		cgroup, mounts string
		files          map[string]string
		want           Process
	}{
		"no cgroups": {want: machine},
		"no limits":  {"0::/\n", v2, map[string]string{"memory.max": "max\n", "cpu.max": "max 100000\n"}, machine},
		"container": {
			"0::/\n", v2, map[string]string{"memory.max": "1000\n", "cpu.max": "150000 100000\n"},
			Process{MemoryBytes: 1000, CPUs: 2},
		},
		"MemoryMax of a service": {
			"0::/system.slice/a.service\n", v2,
			map[string]string{"system.slice/a.service/memory.max": "1000", "system.slice/b.service/memory.max": "5"},
			Process{MemoryBytes: 1000, CPUs: 64},
		},
		"MemoryHigh and CPUQuota of its slice": {
			"0::/s/a\n", v2, map[string]string{"s/a/memory.max": "2000", "s/memory.high": "1000", "s/cpu.max": "5 100"},
			Process{MemoryBytes: 1000, CPUs: 1},
		},
		"v1 beside v2": {
			"4:memory:/a\n3:cpu,cpuacct:/b\n0::/\n", v2 + v1Memory + v1CPU,
			map[string]string{
				"memory/memory.limit_in_bytes": "9223372036854771712", "memory/a/memory.limit_in_bytes": "1000",
				"cpu,cpuacct/cpu.cfs_quota_us": "-1", "cpu,cpuacct/cpu.cfs_period_us": "100",
				"cpu,cpuacct/b/cpu.cfs_quota_us": "400", "cpu,cpuacct/b/cpu.cfs_period_us": "100",
			},
			Process{MemoryBytes: 1000, CPUs: 4},
		},
		"v1 container that mounts only its own cgroup": {
			`4:memory:/docker/a\x2db/c` + "\n", `1 1 0:9 /docker/a\134x2db /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory`,
			map[string]string{"memory/memory.limit_in_bytes": "2000", "memory/c/memory.limit_in_bytes": "1000"},
			Process{MemoryBytes: 1000, CPUs: 64},
		},
		"cgroup outside of the namespace": {
			"0::/../a\n", v2, map[string]string{"memory.max": "1000"}, Process{MemoryBytes: 1000, CPUs: 64},
		},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.cgroup)}, "proc/self/mountinfo": {Data: []byte(c.mounts)}}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := machine.withinCgroup(root); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
