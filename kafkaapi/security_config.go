package kafkaapi

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/rights"
)

// judgeSecurity judges a change of the configs that say who may do what, of one broker or with no name of all: only super users make it, it
// is for all brokers, and it leaves somebody who could take it back.
func (a *API) judgeSecurity(img *raftmeta.Image, who caller, broker string, change raftmeta.ConfigChange) error {
	before := img.Config(raftmeta.BrokerResource, broker)
	after := change.Applied(before)
	changed := ""
	for _, key := range []string{config.Security, config.SuperUsers, config.EveryoneIfNoACL} {
		if before[key] != after[key] {
			changed = key
		}
	}
	mode := strings.TrimSpace(after[config.Security])
	switch {
	case changed == "":
		return nil
	case !who.Super():
		return refuse(kerr.ClusterAuthorizationFailed, fmt.Sprintf("only super users alter %s", changed))
	case broker != "":
		return refuse(kerr.InvalidRequest, fmt.Sprintf("config %s is one for the whole cluster: alter it for all brokers, not for one", changed))
	case mode == "" || mode == config.SecurityOpen:
		return nil
	case img.FeatureLevel() < raftmeta.SecurityLevel:
		return refuse(kerr.InvalidConfig, "brokers of an older release would not enforce ACLs: when all run this one, run `chronik cluster upgrade`")
	case mode == config.SecurityEnforcing && !a.someoneIsSuper(img, after):
		return refuse(kerr.InvalidConfig, "this could not be undone, because no super user can authenticate: create one with `chronik user create NAME --super`")
	}
	return nil
}

// someoneIsSuper tells whether a super user could log in, if the configs of all brokers were these: with a password, or with a certificate,
// whose name has parts.
func (a *API) someoneIsSuper(img *raftmeta.Image, configs map[string]string) bool {
	for principal := range rights.SuperUsers(config.Layers{Static: a.settings.Layers().Static, DynamicDefault: configs}) {
		name, isUser := strings.CutPrefix(principal, "User:")
		_, hasPassword := img.User("", name)
		if isUser && (hasPassword || principal == rights.Anonymous || strings.Contains(name, "=")) {
			return true
		}
	}
	return false
}

func (a *API) isSuperUser(tenant, name string) bool {
	if tenant != "" {
		return a.rights.Of(rights.Caller{Tenant: tenant, Principal: "User:" + name}).Super()
	}
	return rights.SuperUsers(a.settings.Layers())["User:"+name]
}
