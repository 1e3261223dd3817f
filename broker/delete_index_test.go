package broker

import (
	"net/http"
	"testing"
)

func TestSearchAPIDeletesNothingThatItReportsAsMissing(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("plain", 1)
	n.createTopic("disabled", 1, "search.enable", "false")
	for _, topic := range []string{"plain", "disabled"} {
		n.expectWeb("", "HEAD /"+topic, "", http.StatusNotFound, "")
		for _, route := range []string{"DELETE /", "DELETE /_data_stream/"} {
			n.expectWeb("", route+topic, "", http.StatusNotFound, "chronik topic delete")
			n.expectWeb("", route+topic+"?ignore_unavailable=true", "", http.StatusOK, "")
			for _, pattern := range []string{topic + "*", topic + ",other", "*"} {
				n.expectWeb("", route+pattern+"?expand_wildcards=all", "", http.StatusBadRequest, "name one index")
			}
			n.expectWeb("", route+"%22"+topic+"%22", "", http.StatusBadRequest, "invalid_index_name_exception")
			n.expectWeb("", route+"_all", "", http.StatusMethodNotAllowed, "")
		}
		n.expectWeb("", "DELETE /"+topic+"/_alias/"+topic, "", http.StatusNotFound, "")
		n.expectWeb("", "POST /"+topic+"/_delete_by_query", "{}", http.StatusMethodNotAllowed, "")
		if _, ok := n.b.meta.Image().Topic(defaultTenant, topic); !ok {
			t.Errorf("topic %s was deleted", topic)
		}
	}

	// The topic has the name of the write alias, and never rolls over. A job that deletes old indexes must not delete it.
	n.expectWeb("", "PUT /logs-000001", `{"aliases":{"logs":{"is_write_index":true}}}`, http.StatusOK, "")
	n.expectWeb("", "HEAD /logs-000001", "", http.StatusOK, "")
	n.expectWeb("", "DELETE /logs-000001", "", http.StatusBadRequest, "DELETE /logs")
	n.expectWeb("", "HEAD /logs", "", http.StatusOK, "")
	n.expectWeb("", "DELETE /_data_stream/logs", "", http.StatusOK, "acknowledged")
	n.expectWeb("", "HEAD /logs", "", http.StatusNotFound, "")
}
