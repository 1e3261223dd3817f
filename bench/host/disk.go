package host

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// sectorBytes is the unit of /sys/block/*/stat, whatever the disk's own is.
const sectorBytes = 512

// Traffic is the bytes that disks have read and written. The kernel's per-process count is unusable, because it counts a
// rewritten page twice and a large folio as wholly dirty.
type Traffic struct{ Read, Written int64 }

// diskTraffic sums the traffic of the machine's physical disks, so that a volume on top of one is not counted twice. It
// is zero if no disk is visible.
func diskTraffic() (sum Traffic, err error) {
	disks, err := filepath.Glob("/sys/block/*/device")
	if err != nil {
		return sum, err
	}
	for _, device := range disks {
		path := filepath.Join(filepath.Dir(device), "stat")
		raw, err := os.ReadFile(path)
		if err != nil {
			return sum, err
		}
		f := strings.Fields(string(raw)) // reads, merged, sectors, ms, writes, merged, sectors, ...
		if len(f) < 7 {
			return sum, fmt.Errorf("%s: %q is not understood", path, raw)
		}
		read, readErr := strconv.ParseInt(f[2], 10, 64)
		written, writtenErr := strconv.ParseInt(f[6], 10, 64)
		if err := errors.Join(readErr, writtenErr); err != nil {
			return sum, fmt.Errorf("%s: %w", path, err)
		}
		sum.Read, sum.Written = sum.Read+read*sectorBytes, sum.Written+written*sectorBytes
	}
	return sum, nil
}
