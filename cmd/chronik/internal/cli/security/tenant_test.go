package security

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestLimitsOf(t *testing.T) {
	number := func(n int64) *int64 { return &n }
	got, err := limitsOf([]string{"partitions=100", "storage_bytes=10GiB", "connections="})
	if diff := cmp.Diff(map[string]*int64{"partitions": number(100), "storage_bytes": number(10 << 30), "connections": nil}, got); err != nil || diff != "" {
		t.Errorf("%v %s", err, diff)
	}
	for _, wrong := range []string{"partitions", "partitions=many", "partitions=1.5"} {
		if _, err := limitsOf([]string{wrong}); err == nil {
			t.Errorf("%q is taken", wrong)
		}
	}
}
