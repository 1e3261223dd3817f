package httpserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/mirror"
)

// serveMirrors is rest.Options.Mirrors.
func (a *APIs) serveMirrors(r *http.Request) (result any, err error) {
	switch r.Pattern {
	case "POST /v1/mirrors":
		result, err = changeMirrors(a, r, "AddMirror", a.Mirrors.Add)
	case "POST /v1/mirrors/move-group":
		result, err = changeMirrors(a, r, "MoveMirrorGroup", a.Mirrors.MoveGroup)
	case "POST /v1/mirrors/promote":
		result, err = changeMirrors(a, r, "PromoteMirror", a.Mirrors.Promote)
	default:
		q := r.URL.Query()
		result, err = a.Mirrors.Status(r.Context(), mirror.Selection{Tenant: q.Get("tenant"), Source: q.Get("source"), Topics: q.Get("topics")})
	}
	if _, rejected := errors.AsType[mirror.Rejection](err); rejected {
		return nil, &apitypes.Refusal{Status: http.StatusConflict, Text: err.Error()}
	}
	return result, err
}

// changeMirrors decodes a request, carries it out, and writes it to the audit log. No request holds a secret.
func changeMirrors[Request, Result any](a *APIs, r *http.Request, act string, do func(context.Context, Request) (Result, error)) (any, error) {
	var req Request
	if err := decodeBody(r, &req); err != nil {
		return nil, &apitypes.Refusal{Status: http.StatusBadRequest, Text: "invalid request: " + err.Error()}
	}
	result, err := do(r.Context(), req)
	return result, a.note(r.Context(), act, "cluster", fmt.Sprintf("%.1000s", fmt.Sprintf("%+v", req)), err)
}
