package client

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/chronik-stream/chronik/internal/service/backup"
)

// DescribeRun returns the state or the progress of a backup, in one line.
func DescribeRun(r backup.Run) string {
	switch r.State {
	case backup.Waiting:
		return "waiting for the backup before it"
	case backup.Running:
		return fmt.Sprintf("%d of %s, %s uploaded", r.PartitionsDone, Counted(r.Partitions, "partition"), ByteSize(r.NewBytes))
	}
	return strings.Join(append([]string{r.State}, r.Problems[:min(len(r.Problems), 1)]...), ": ")
}

// ByteSize formats a size in binary units, such as "1.5 MiB".
func ByteSize(n int64) string { return humanize.IBytes(uint64(n)) }
