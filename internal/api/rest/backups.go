package rest

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

// Backups starts and describes the backups of the cluster. Results are sent as JSON. An error may be a Refusal.
type Backups interface {
	Status(ctx context.Context) (any, error)
	// Runs lists the recent backups and their progress, without a request to the object store.
	Runs(ctx context.Context) (any, error)
	Start(ctx context.Context, full bool) (any, error)
}

func (s *server) backupStatus(w http.ResponseWriter, r *http.Request, _ string) {
	status, err := s.Backups().Status(r.Context())
	respond(w, http.StatusOK, status, err)
}

func (s *server) backupRuns(w http.ResponseWriter, r *http.Request, _ string) {
	runs, err := s.Backups().Runs(r.Context())
	respond(w, http.StatusOK, map[string]any{"runs": runs}, err)
}

func (s *server) startBackup(w http.ResponseWriter, r *http.Request, _ string) {
	full, err := strconv.ParseBool(r.URL.Query().Get("full"))
	if err != nil && r.URL.Query().Has("full") {
		fail(w, http.StatusBadRequest, "full must be true or false")
		return
	}
	run, err := s.Backups().Start(r.Context(), full)
	respond(w, http.StatusAccepted, run, err)
}

func (s *server) store(w http.ResponseWriter, r *http.Request, _ string) {
	delegate(w, r, s.Store, "this node has no object store")
}

func (s *server) mirrors(w http.ResponseWriter, r *http.Request, _ string) {
	delegate(w, r, s.Mirrors, "this node has no mirror topics")
}

// delegate responds with the result of an optional handler.
func delegate(w http.ResponseWriter, r *http.Request, handle func(*http.Request) (any, error), ifAbsent string) {
	if handle == nil {
		fail(w, http.StatusNotFound, ifAbsent)
		return
	}
	result, err := handle(r)
	respond(w, http.StatusOK, result, err)
}

func respond(w http.ResponseWriter, status int, result any, err error) {
	if refused, ok := errors.AsType[*apitypes.Refusal](err); ok {
		fail(w, refused.Status, refused.Text)
	} else if err != nil {
		fail(w, http.StatusServiceUnavailable, err.Error())
	} else {
		write(w, status, result)
	}
}
