package httpserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/backup"
)

const maxBodyBytes = 1 << 20

func decodeBody(r *http.Request, into any) error {
	body := json.NewDecoder(http.MaxBytesReader(nil, r.Body, maxBodyBytes))
	body.DisallowUnknownFields()
	return body.Decode(into)
}

type auditedBackups struct{ apis *APIs }

func (b auditedBackups) Status(ctx context.Context) (any, error) {
	return withStatus(b.apis.Backups.Status(ctx))
}

func (b auditedBackups) Runs(ctx context.Context) (any, error) {
	return withStatus(b.apis.Backups.Runs(ctx))
}

func (b auditedBackups) Start(ctx context.Context, full bool) (any, error) {
	run, err := b.apis.Backups.Start(ctx, full)
	return withStatus(run, b.apis.note(ctx, "StartBackup", "cluster", fmt.Sprint("full=", full), err))
}

// serveStore is rest.Options.Store.
func (a *APIs) serveStore(r *http.Request) (any, error) {
	ctx, point := r.Context(), r.PathValue("cluster")+"/"+r.PathValue("index")
	switch r.Pattern {
	case "GET /v1/backups/points/{cluster}/{index}":
		topics, err := a.Backups.Topics(ctx, point)
		return withStatus(map[string]any{"topics": topics}, err)
	case "DELETE /v1/backups/points/{cluster}/{index}":
		return withStatus(map[string]string{"deleted": point}, a.note(ctx, "DeleteBackup", "cluster", point, a.Backups.Delete(ctx, point)))
	case "GET /v1/backups/verification":
		return withStatus(a.Backups.Verification(ctx, false))
	case "POST /v1/backups/verification":
		v, err := a.Backups.Verification(ctx, true)
		return withStatus(v, a.note(ctx, "VerifyBackups", "cluster", "", err))
	case "POST /v1/backups/restores":
		return withStatus(a.restoreTopic(r))
	case "GET /v1/backups/restores/{id}":
		id, err := uuid.Parse(r.PathValue("id"))
		if err != nil {
			return nil, &apitypes.Refusal{Status: http.StatusBadRequest, Text: "the path must end in the id of a topic"}
		}
		return withStatus(a.Backups.Restoring(ctx, id))
	case "POST /v1/cluster/adopt-store":
		return withStatus(map[string]bool{"adopted": true}, a.note(ctx, "AdoptStore", "cluster", "", a.Backups.Adopt(ctx)))
	}
	return nil, &apitypes.Refusal{Status: http.StatusNotFound, Text: "no such endpoint"}
}

func (a *APIs) restoreTopic(r *http.Request) (any, error) {
	var req backup.TopicRestore
	if err := decodeBody(r, &req); err != nil || req.Topic == "" {
		return nil, &apitypes.Refusal{Status: http.StatusBadRequest, Text: errors.Join(errors.New(`want {"topic": "NAME"}`), err).Error()}
	}
	restoring, err := a.Backups.RestoreTopic(r.Context(), req)
	change := fmt.Sprintf("tenant=%.255s, as=%.255s, point=%s, groups=%d", req.Tenant, req.As, restoring.Point.ID(), len(restoring.Groups))
	return restoring, a.note(r.Context(), "RestoreTopic", fmt.Sprintf("topic %.255s", req.Topic), change, err)
}

func withStatus(result any, err error) (any, error) {
	if _, rejected := errors.AsType[backup.Rejection](err); rejected {
		return nil, &apitypes.Refusal{Status: http.StatusConflict, Text: err.Error()}
	}
	return result, err
}
