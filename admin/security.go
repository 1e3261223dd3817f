package admin

import (
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/rights"
)

// securityKeys are the broker configs that decide about authorization.
var securityKeys = []string{config.Security, config.SuperUsers, config.EveryoneIfNoACL}

// checkSecurity validates a change of the securityKeys: only a super user may make it, it must be for all brokers, and
// it must leave a super user who could undo it.
func (s *Service) checkSecurity(
	img *raftmeta.Image, broker string, change raftmeta.ConfigChange, isSuper func() bool,
) error {
	before := img.Config(raftmeta.BrokerResource, broker)
	after := change.Applied(before)
	changed := slices.IndexFunc(securityKeys, func(key string) bool { return before[key] != after[key] })
	mode := strings.TrimSpace(after[config.Security])
	switch {
	case changed < 0:
		return nil
	case !isSuper():
		return reject(ErrSuperUsersOnly, "only super users alter %s", securityKeys[changed])
	case broker != "":
		return reject(ErrInvalidRequest,
			"config %s is one for the whole cluster: alter it for all brokers, not for one", securityKeys[changed])
	case mode == "" || mode == config.SecurityOpen:
		return nil
	case img.FeatureLevel() < raftmeta.SecurityLevel:
		return reject(ErrInvalidConfig,
			"brokers of an older release would not enforce ACLs: when all run this one, run `chronik cluster upgrade`")
	case mode == config.SecurityEnforcing && !s.hasSuperUser(img, after):
		return reject(ErrInvalidConfig, "this could not be undone, because no super user can authenticate: "+
			"create one with `chronik user create NAME --super`")
	}
	return nil
}

// hasSuperUser reports whether a super user could authenticate under these defaults: with a password, or with a
// certificate, whose subject contains "=".
func (s *Service) hasSuperUser(img *raftmeta.Image, defaults map[string]string) bool {
	layers := config.Layers{Static: s.o.Settings.Layers().Static, DynamicDefault: defaults}
	for principal := range rights.SuperUsers(layers) {
		name, isUser := strings.CutPrefix(principal, "User:")
		_, hasPassword := img.User("", name)
		if isUser && (hasPassword || principal == rights.Anonymous || strings.Contains(name, "=")) {
			return true
		}
	}
	return false
}
