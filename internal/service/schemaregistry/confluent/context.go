package confluent

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// contextOf returns the prefix with which a subject names its context, such as ":.prod:", or "" if it has none.
func contextOf(subject string) string {
	rest, qualified := strings.CutPrefix(subject, ":.")
	name, _, ends := strings.Cut(rest, ":")
	if !qualified || !ends {
		return ""
	}
	return ":." + name + ":"
}

// Source collects a schema of the given subject with its references. A reference that names no context belongs to the
// context of the schema that has it.
func (c *Client) Source(ctx context.Context, s *Schema, subject string) (serde.Source, error) {
	qualify := func(s *Schema, subject string) *Schema {
		for i, r := range s.References {
			if !c.BuiltIn && contextOf(r.Subject) == "" {
				s.References[i].Subject = contextOf(subject) + r.Subject
			}
		}
		return s
	}
	src, _, err := Resolve(ctx, qualify(s, subject), func(ctx context.Context, r Reference) (*Schema, error) {
		target, err := c.Version(ctx, r)
		return qualify(target, r.Subject), err
	})
	return src, err
}

// homeOf returns the context of a schema, as contextOf does. A registry searches its other contexts for an id or a GUID
// that the default one lacks, and its response does not say where it found the schema.
func (c *Client) homeOf(ctx context.Context, ref schemaid.Ref) (string, error) {
	path := "/schemas/ids/" + ref.String() + "/versions?deleted=true"
	if ref.ID == 0 {
		path = "/schemas/guids/" + ref.String() + "/ids"
	}
	var uses []struct{ Subject, Context string }
	// A registry without the route has no contexts. If it denies the route, the decoder marks an id as uncertain, but not a GUID.
	if err := c.Get(ctx, path, &uses); err != nil && (!isFinal(err) || ref.ID == 0 && Rejection(err) == http.StatusForbidden) {
		return "", err
	}
	var homes []string
	for _, use := range uses {
		if use.Context != "" && use.Context != "." {
			use.Subject = ":" + use.Context + ":"
		}
		homes = append(homes, contextOf(use.Subject))
	}
	if len(homes) == 0 {
		return "", nil
	}
	return slices.Min(homes), nil // the default context comes first
}
