package elastic

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/chronik-stream/chronik/index/dsl"
)

// readQuery tells the console and the CLI how to search for what a user has typed. It reads no topic.
func (h *handler) readQuery(_ context.Context, q *request) (reply, error) {
	var typed struct {
		Text   string
		Typing bool
	}
	if err := json.Unmarshal(q.body, &typed); err != nil {
		return reply{}, dsl.Errorf(dsl.ParsingException, `the body must be like {"text": "level:error", "typing": false}: %s`, err)
	}
	reading, err := dsl.Read(typed.Text, typed.Typing, q.settings.Request, q.now)
	if err != nil {
		return reply{}, err
	}
	return reply{status: http.StatusOK, body: marshal(reading)}, nil
}
