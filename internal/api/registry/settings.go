package registry

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
)

// settings returns those that apply to the subject in the path, or the global ones. missing returns the error for a
// subject that has none of its own.
func (q *request) settings(missing func(raftmeta.SubjectSettings) error) (s raftmeta.SubjectSettings, err error) {
	if q.subject != "" {
		if err := q.require(acl.Describe, q.subject); err != nil {
			return s, err
		}
	}
	_, err = q.read(func(v schemaregistry.View) (any, error) {
		s = v.Effective(q.subject)
		if q.subject == "" || q.flag("defaultToGlobal") {
			return nil, nil
		}
		return nil, missing(v.Own(q.subject))
	})
	return s, err
}

func (q *request) configure(change func(schemaregistry.View, *raftmeta.SubjectSettings) error) (err error) {
	if q.subject == "" {
		err = q.requireOnCluster(acl.AlterConfigs)
	} else {
		err = q.require(acl.AlterConfigs, q.subject)
	}
	if err != nil {
		return err
	}
	return q.api.o.Schemas.Configure(q.ctx, q.who.Tenant, q.subject, change)
}

func (q *request) subjectNotFound() error {
	return confluent.Errorf(confluent.SubjectNotFound, "Subject '%s' not found.", q.subject)
}

func configOf(s raftmeta.SubjectSettings) confluent.Config {
	c := confluent.Config{Level: s.Compatibility}
	if s.Normalize != "" {
		c.Normalize = new(s.Normalize == "true")
	}
	return c
}

func (q *request) getConfig() (any, error) {
	s, err := q.settings(func(own raftmeta.SubjectSettings) error {
		if own.Compatibility+own.Normalize != "" {
			return nil
		}
		return confluent.Errorf(confluent.NoSubjectConfig,
			"Subject '%.300s' does not have subject-level compatibility configured", q.subject)
	})
	return configOf(s), err
}

// unsupportedConfigs are rejected, because a client would rely on their effect.
var unsupportedConfigs = []string{
	"alias", "compatibilityGroup", "compatibilityPolicy", "defaultMetadata", "overrideMetadata", "defaultRuleSet",
	"overrideRuleSet", "validateFields", "validateRules", "validateNewSchemas",
}

func (q *request) putConfig() (any, error) {
	var c confluent.Config
	var all map[string]any
	if err := cmp.Or(q.decode(&c), q.decode(&all)); err != nil {
		return nil, err
	}
	for _, name := range unsupportedConfigs {
		if all[name] != nil && all[name] != "" && all[name] != false {
			return nil, confluent.Errorf(confluent.NotPermitted, "The config %s is not supported by this registry", name)
		}
	}
	c.Compatibility, c.Level = strings.ToUpper(cmp.Or(c.Compatibility, c.Level)), ""
	if !slices.Contains(schemaregistry.Levels, c.Compatibility) && (c.Compatibility != "" || c.Normalize == nil) {
		return nil, confluent.Errorf(confluent.InvalidLevel,
			"Invalid compatibility level. Valid values are %s", strings.ToLower(strings.Join(schemaregistry.Levels, ", ")))
	}
	return c, q.configure(func(_ schemaregistry.View, s *raftmeta.SubjectSettings) error {
		s.Compatibility = cmp.Or(c.Compatibility, s.Compatibility)
		if c.Normalize != nil {
			s.Normalize = strconv.FormatBool(*c.Normalize)
		}
		q.change = "compatibility=" + s.Compatibility + ", normalize=" + s.Normalize
		return nil
	})
}

func (q *request) deleteConfig() (any, error) {
	var old confluent.Config
	q.change = "remove"
	err := q.configure(func(v schemaregistry.View, s *raftmeta.SubjectSettings) error {
		if q.subject != "" && s.Compatibility+s.Normalize == "" {
			return q.subjectNotFound()
		}
		old, s.Compatibility, s.Normalize = configOf(v.Effective(q.subject)), "", ""
		return nil
	})
	return old, err
}

func (q *request) getMode() (any, error) {
	s, err := q.settings(func(own raftmeta.SubjectSettings) error {
		if own.Mode != "" {
			return nil
		}
		return confluent.Errorf(confluent.NoSubjectMode,
			"Subject '%.300s' does not have subject-level mode configured", q.subject)
	})
	return confluent.Mode{Mode: s.Mode}, err
}

var modes = []string{confluent.ReadWrite, confluent.ReadOnly, confluent.ReadOnlyOverride, confluent.Import}

func (q *request) putMode() (any, error) {
	var m confluent.Mode
	if err := q.decode(&m); err != nil {
		return nil, err
	}
	m.Mode = strings.ToUpper(m.Mode)
	if !slices.Contains(modes, m.Mode) {
		return nil, confluent.Errorf(confluent.InvalidMode, "Invalid mode. Valid values are %s", strings.Join(modes, ", "))
	}
	q.change = "mode=" + m.Mode
	if m.Mode == confluent.Import {
		if err := q.requireOnCluster(acl.AlterConfigs); err != nil {
			return nil, err
		}
	}
	return m, q.configure(func(v schemaregistry.View, s *raftmeta.SubjectSettings) error {
		if m.Mode == confluent.Import && s.Mode != m.Mode && !q.flag("force") && hasLiveSubject(v, q.subject) {
			return confluent.Errorf(confluent.NotPermitted, "Cannot import since found existing subjects; set force=true")
		}
		s.Mode = m.Mode
		return nil
	})
}

// hasLiveSubject looks at one subject, or with "" at all.
func hasLiveSubject(v schemaregistry.View, subject string) bool {
	if subject != "" {
		return v.IsLive(subject)
	}
	for s := range v.Subjects(v.Tenant, "") {
		if v.IsLive(s.Name) {
			return true
		}
	}
	return false
}

func (q *request) deleteMode() (any, error) {
	var old confluent.Mode
	q.change = "remove"
	err := q.configure(func(_ schemaregistry.View, s *raftmeta.SubjectSettings) error {
		if q.subject != "" && s.Mode == "" {
			return q.subjectNotFound()
		}
		old.Mode, s.Mode = cmp.Or(s.Mode, confluent.ReadWrite), ""
		return nil
	})
	return old, err
}
