package mapping

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/config"
)

// A Kafka client can set search.mapping too, so the limit cannot be left to the Elasticsearch API.
func TestMappingHasALimitOfFields(t *testing.T) {
	for count, accepted := range map[int]bool{20_000: true, 20_001: false} {
		fields := make([]string, count)
		for i := range fields {
			fields[i] = fmt.Sprintf("f%d:long", i)
		}
		_, err := ParseConfig(map[string]string{config.SearchMapping: config.PackMapping(strings.Join(fields, ","))})
		if (err == nil) != accepted || err != nil && !strings.Contains(err.Error(), "may have 20000 fields") {
			t.Errorf("%d fields: %v", count, err)
		}
	}
}
