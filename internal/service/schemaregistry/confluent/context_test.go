package confluent

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

func TestAReferenceBelongsToTheContextOfItsSchema(t *testing.T) {
	const money = `{"schema":"{\"type\":\"enum\",\"name\":\"Money\",\"symbols\":[\"EUR\"]}"}`
	const denied = `{"error_code":40301}`
	refersTo := func(name, subject string) string {
		return `{"schema":"[\"Money\"]","references":[{"name":"` + name + `","subject":"` + subject + `","version":1}]}`
	}
	byID, byGUID := schemaid.Ref{ID: 1}, schemaid.Ref{GUID: schemaid.GUID{1}}
	for _, c := range []struct {
		ref                   schemaid.Ref
		reference, uses, want string // only the subject want has Money
	}{
		{byID, "money", `[{"subject":"t"}]`, "money"},
		{byID, "money", "", "money"},
		{byID, "money", `[{"subject":":.a:t"}]`, ":.a:money"},
		{byID, ":.b:money", `[{"subject":":.a:t"}]`, ":.b:money"},
		{byID, ":.b:line", `[{"subject":"t"}]`, ":.b:money"},
		{byGUID, "money", `[{"context":".a"}]`, ":.a:money"},
		{byGUID, "money", `[{"context":".a"},{"context":"."}]`, "money"},
		{byGUID, "money", denied, "money"},
	} {
		name := "Money"
		if c.reference == ":.b:line" {
			name = "Line"
		}
		responses := map[string]string{
			"/schemas/ids/1": refersTo(name, c.reference), "/schemas/ids/1/versions": c.uses,
			"/schemas/guids/" + byGUID.String(): refersTo(name, c.reference), "/schemas/guids/" + byGUID.String() + "/ids": c.uses,
			"/subjects/:.b:line/versions/1": refersTo("Money", "money"), "/subjects/" + c.want + "/versions/1": money,
		}
		client := Client{Timeout: time.Minute, MaxBytes: 1 << 20, Do: func(r *http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			switch responses[r.URL.Path] {
			case "":
				w.WriteHeader(http.StatusNotFound)
			case denied:
				w.WriteHeader(http.StatusForbidden)
			}
			_, err := io.WriteString(w, responses[r.URL.Path])
			return w.Result(), err
		}}
		if e, err := client.Fetch(t.Context(), c.ref); (err != nil) != (c.uses == denied) || err == nil && e.Schema == nil {
			t.Errorf("%+v: %+v, %v", c, e, err)
		}
	}
}
