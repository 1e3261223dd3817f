package schema

import "testing"

func TestEqualConfigsShareAMapping(t *testing.T) {
	config := DefaultConfig()
	m := NewMapping(config)
	if NewMapping(DefaultConfig()) != m || MadeMapping(config, m.String()) != m || m.With(nil) != m {
		t.Error("a mapping was built twice")
	}
	if earlier := EarlierMapping(config); !earlier.Earlier() || m.Earlier() {
		t.Error("the earlier layout changed the shared mapping")
	}
	config.Key = !config.Key
	if NewMapping(config) == m {
		t.Error("different configs share a mapping")
	}
}
