package budget

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// cgroupDirs returns the directories below root whose files can limit a controller of this process: that of its own
// cgroup and those of all visible parents, in cgroup v1 and v2. A machine may mount both versions.
func cgroupDirs(root fs.FS, controller string) []string {
	memberships, _ := fs.ReadFile(root, "proc/self/cgroup") // without /proc, no limit can be found
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	var dirs []string
	for membership := range strings.Lines(string(memberships)) { // ID:CONTROLLERS:PATH; v2 names no controllers
		parts := strings.SplitN(strings.TrimSuffix(membership, "\n"), ":", 3)
		if len(parts) != 3 {
			continue
		}
		v2 := parts[1] == ""
		if !v2 && !listed(parts[1], controller) {
			continue
		}
		for line := range strings.Lines(string(mounts)) {
			m := parseMount(line)
			if v2 && m.kind == "cgroup2" || !v2 && m.kind == "cgroup" && listed(m.options, controller) {
				dirs = append(dirs, m.dirsOf(parts[2])...)
			}
		}
	}
	return dirs
}

func listed(list, name string) bool { return slices.Contains(strings.Split(list, ","), name) }

// mount is a line of /proc/self/mountinfo: the cgroup named root appears at point.
type mount struct{ root, point, kind, options string }

// mountEscapes undoes the octal escapes of mountinfo. systemd puts backslashes into the names of cgroups.
var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

func parseMount(line string) mount {
	before, after, _ := strings.Cut(line, " - ")
	place, source := strings.Fields(before), strings.Fields(after)
	if len(place) < 5 || len(source) < 3 {
		return mount{}
	}
	return mount{mountEscapes.Replace(place[3]), mountEscapes.Replace(place[4]), source[0], source[2]}
}

// dirsOf returns the directories of a cgroup and of its parents up to the mount point, without the leading slash. If
// the cgroup lies outside of what is mounted, the mount point alone stands for it.
func (m mount) dirsOf(cgroup string) []string {
	dirs := []string{strings.TrimPrefix(m.point, "/")}
	below, inside := strings.CutPrefix(cgroup+"/", strings.TrimSuffix(m.root, "/")+"/")
	if !inside || strings.HasPrefix(below, "../") {
		return dirs
	}
	for name := range strings.FieldsFuncSeq(below, func(r rune) bool { return r == '/' }) {
		dirs = append(dirs, path.Join(dirs[len(dirs)-1], name))
	}
	return dirs
}

// readNumbers returns the numbers in a cgroup file. It returns nil if the file is missing or sets no limit, which v2
// writes as "max" and v1 as -1.
func readNumbers(root fs.FS, dir, file string) []int64 {
	text, _ := fs.ReadFile(root, path.Join(dir, file))
	var numbers []int64
	for field := range strings.FieldsSeq(string(text)) {
		n, err := strconv.ParseInt(field, 10, 64)
		if err != nil || n <= 0 {
			return nil
		}
		numbers = append(numbers, n)
	}
	return numbers
}
