package mapping

import "testing"

func TestEqualConfigsShareAMapping(t *testing.T) {
	config := DefaultConfig()
	m := NewMapping(config)
	if NewMapping(DefaultConfig()) != m || m.With(nil) != m {
		t.Error("a mapping was built twice")
	}
	config.Key = !config.Key
	if NewMapping(config) == m {
		t.Error("different configs share a mapping")
	}
}
