package search

import (
	"bytes"
	"encoding/json"
	"testing"
)

func TestTimestampOfAHitAfterTheYear9999(t *testing.T) {
	var found FoundAnswer
	if err := found.DecodeResponse([]byte(`{"hits":{"hits":[{"_source":{},"fields":{"_timestamp":[1700000000123456]}}]}}`)); err != nil {
		t.Fatal(err)
	}
	if text, err := json.Marshal(found.Hits.Hits[0].FoundLine); err != nil || !bytes.Contains(text, []byte("9999-12-31")) {
		t.Errorf("%s, %v", text, err)
	}
}
