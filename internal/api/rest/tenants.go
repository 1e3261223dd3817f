package rest

import (
	"context"
	"encoding/json"
	"errors"
	"mime"
	"net/http"

	"github.com/chronik-stream/chronik/internal/base/httpconn"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

// Tenants manages the tenants. An error may be a Refusal.
type Tenants interface {
	// Tenants lists the tenants, sorted by name.
	Tenants(ctx context.Context) []apitypes.Tenant
	Create(ctx context.Context, c apitypes.TenantChange) error
	Change(ctx context.Context, c apitypes.TenantChange) error
	Delete(ctx context.Context, name string) error
}

// maxChange bounds a body.
const maxChange = 64 << 10

func (s *server) listTenants(w http.ResponseWriter, r *http.Request, _ string) {
	write(w, http.StatusOK, map[string]any{"tenants": orEmpty(s.Tenants().Tenants(r.Context()))})
}

func (s *server) tenant(w http.ResponseWriter, r *http.Request, _ string) {
	s.answerTenant(w, r, r.PathValue("tenant"), http.StatusOK, nil)
}

// answerTenant responds to a change with the updated tenant or the error.
func (s *server) answerTenant(w http.ResponseWriter, r *http.Request, name string, status int, err error) {
	var refused *apitypes.Refusal
	switch {
	case errors.As(err, &refused):
		fail(w, refused.Status, refused.Text)
		return
	case err != nil:
		fail(w, http.StatusInternalServerError, err.Error())
		return
	}
	for _, t := range s.Tenants().Tenants(r.Context()) {
		if t.Name == name {
			write(w, status, t)
			return
		}
	}
	fail(w, http.StatusNotFound, "no such tenant: "+name)
}

func (s *server) createTenant(w http.ResponseWriter, r *http.Request, _ string) {
	if c, ok := readChange(w, r); ok {
		s.answerTenant(w, r, c.Name, http.StatusCreated, s.Tenants().Create(r.Context(), c))
	}
}

func (s *server) changeTenant(w http.ResponseWriter, r *http.Request, _ string) {
	c, ok := readChange(w, r)
	if !ok {
		return
	}
	name := r.PathValue("tenant")
	if c.Name != "" && c.Name != name {
		fail(w, http.StatusBadRequest, "a tenant keeps its name")
		return
	}
	c.Name = name
	s.answerTenant(w, r, name, http.StatusOK, s.Tenants().Change(r.Context(), c))
}

func (s *server) deleteTenant(w http.ResponseWriter, r *http.Request, _ string) {
	name := r.PathValue("tenant")
	s.answerTenant(w, r, name, http.StatusAccepted, s.Tenants().Delete(r.Context(), name))
}

func readChange(w http.ResponseWriter, r *http.Request) (c apitypes.TenantChange, ok bool) {
	if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || kind != "application/json" {
		fail(w, http.StatusUnsupportedMediaType, "want a body of Content-Type application/json")
		return c, false
	}
	body := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxChange))
	body.DisallowUnknownFields()
	if err := body.Decode(&c); err != nil {
		fail(w, http.StatusBadRequest, "the body cannot be read: "+err.Error())
		return c, false
	}
	return c, true
}

// fromElsewhere reports whether a browser sent a modifying request on behalf of another site. Such a site can reach the
// visitor's loopback interface, even under its own host name through DNS rebinding.
func fromElsewhere(r *http.Request) bool {
	if http.NewCrossOriginProtection().Check(r) != nil {
		return true
	}
	_, foreign := httpconn.ForeignHost(r, nil)
	return foreign && httpconn.OnLoopback(r)
}
