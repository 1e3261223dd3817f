package console

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/keyscope"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/authn"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
)

// A session is an API key in a cookie. So it works on every node, and ends when the key or its owner is deleted.
const (
	sessionLife = 12 * time.Hour
	// maxSessions limits the sessions of one user. A further login ends the oldest.
	maxSessions = 20
)

// cookieName differs between clusters, because a browser sends a cookie to all ports of a host.
func (q *request) cookieName() string {
	return fmt.Sprintf("chronik_session_%08x", uint32(leaderstats.KeyOf(q.image.ClusterID().String())))
}

// setCookie deletes the cookie if value is empty.
func (q *request) setCookie(value string) {
	cookie := http.Cookie{
		Name: q.cookieName(), Value: value, Path: apiPrefix, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: strings.HasPrefix(q.Header.Get("Origin"), "https:"), // the browser knows: a proxy may terminate TLS
	}
	if value == "" {
		cookie.MaxAge = -1
	}
	q.response.Set("Set-Cookie", cookie.String())
}

// authenticate checks credentials in every ACL mode, so that the audit log has names and a session visibly ends. It
// leaves those of the cookie in the Authorization header, for the routes that are forwarded.
func (c *Console) authenticate(q *request) (authn.Login, error) {
	byCookie := q.Header.Get("Authorization") == ""
	if byCookie {
		cookie, err := q.Cookie(q.cookieName())
		if err != nil {
			return authn.Login{Caller: authn.Anonymous(q.Request)}, nil
		}
		q.Header.Set("Authorization", "ApiKey "+cookie.Value)
	}
	login, err := c.o.Login(q.Request)
	switch {
	case err != nil && byCookie && rest.LoginStatus(err) == http.StatusUnauthorized:
		q.setCookie("")
		return login, errSessionEnded
	case err != nil && hasToken(q.Request) && rest.LoginStatus(err) == http.StatusUnauthorized:
		return login, refuse(http.StatusUnauthorized, "the token is expired or invalid; the node's log has the reason")
	case err != nil:
		return login, refuse(rest.LoginStatus(err), "%s", err)
	case login.Key != nil && login.Key.Name != keyscope.SessionName:
		// Otherwise a dashboard's key could change its owner's password.
		return login, refuse(http.StatusForbidden, "an API key cannot use the console: sign in with a password")
	}
	return login, nil
}

type sessionInfo struct {
	User          string `json:"user"` // empty for an anonymous one
	Tenant        string `json:"tenant"`
	LoginRequired bool   `json:"login_required"` // and nothing below is filled in
	ReadOnly      string `json:"read_only"`      // the reason, or empty
	Node          int32  `json:"node"`
	Version       string `json:"version"`
	Kafka         string `json:"kafka"`
	Security      string `json:"security"` // the ACL mode
	Isolated      bool   `json:"isolated"`

	Can           clusterPermissions `json:"can"`
	MessageFields []string           `json:"message_fields,omitempty"` // a node of release 0.6 behind the same address sends none
}

// clusterPermissions decide what the app offers. The routes check for themselves.
type clusterPermissions struct {
	CreateTopics  bool `json:"create_topics"`
	Produce       bool `json:"produce"` // to some topic
	SeeCluster    bool `json:"see_cluster"`
	AlterCluster  bool `json:"alter_cluster"`
	SeeAccess     bool `json:"see_access"`
	AlterAccess   bool `json:"alter_access"`
	SeeConfigs    bool `json:"see_configs"` // of brokers, and quotas
	AlterConfigs  bool `json:"alter_configs"`
	SeeTenants    bool `json:"see_tenants"`
	AlterTenants  bool `json:"alter_tenants"`
	ManageOwnKeys bool `json:"manage_own_keys"`
}

func (c *Console) session(_ context.Context, q *request) (any, error) {
	info := sessionInfo{Tenant: q.login.Tenant, ReadOnly: q.readOnly, Security: c.o.Settings.Broker().Security}
	if !q.anonymous() {
		info.User = strings.TrimPrefix(q.login.Principal, "User:")
	} else if c.loginRequired() || !q.seesAnything() {
		return sessionInfo{LoginRequired: true}, nil
	}
	if info.Tenant != "" {
		info.Security = config.SecurityEnforcing
	}
	info.Node, info.Version, info.Kafka, info.Isolated = c.o.NodeID, c.o.Version, c.o.KafkaAddress, c.o.Isolated()
	info.Can = c.permissions(q)
	info.MessageFields = apitypes.MessageFields()
	return info, nil
}

// loginRequired reports whether this node or another requires authentication.
func (c *Console) loginRequired() bool {
	return c.o.LoginRequired || c.o.Settings.Broker().LoginRequired
}

func (q *request) seesAnything() bool {
	some := func(kind acl.Kind) bool { return q.may.HasSome(acl.Describe, kind) }
	return q.may.Super() || slices.ContainsFunc([]acl.Kind{acl.Topic, acl.Group, acl.Cluster}, some)
}

// isSuperUser reports whether the user is a super user of the cluster, not only of a tenant.
func (c *Console) isSuperUser(q *request) bool {
	return q.login.Tenant == "" && q.may.Super() && (!c.loginRequired() || c.o.Rights.Enforced(q.login.Caller).Super())
}

func (c *Console) permissions(q *request) clusterPermissions {
	has := func(o acl.Operation) bool { return q.has(o, acl.Cluster, acl.TheCluster) }
	onSomeTopic := func(o acl.Operation) bool { return q.may.Super() || q.may.HasSome(o, acl.Topic) }
	writable, home := q.readOnly == "", q.login.Tenant == ""
	// Access to tenants is authorized in every ACL mode; see authz.Rights.MayAsSuper.
	enforced := c.o.Rights.Enforced(q.login.Caller)
	monitor := has(acl.Describe) &&
		(!c.o.Rights.IsolatesTenants() || enforced.Has(acl.Describe, acl.Cluster, acl.TheCluster))
	super := c.isSuperUser(q)
	return clusterPermissions{
		CreateTopics: writable && (has(acl.Create) || onSomeTopic(acl.Create)),
		Produce:      writable && c.acceptsRecords() && onSomeTopic(acl.Write),
		SeeCluster:   home && monitor, AlterCluster: writable && home && has(acl.Alter),
		SeeAccess: has(acl.Describe), AlterAccess: writable && has(acl.Alter),
		SeeConfigs: has(acl.DescribeConfigs), AlterConfigs: writable && has(acl.AlterConfigs),
		SeeTenants: super, AlterTenants: writable && super,
		ManageOwnKeys: writable && !q.anonymous(),
	}
}

type credentials struct {
	User     string `json:"user"`
	Password string `json:"password"`
}

func (c *Console) signIn(ctx context.Context, q *request) (any, error) {
	var given credentials
	if err := q.decode(&given); err != nil {
		return nil, err
	}
	q.SetBasicAuth(given.User, given.Password)
	account, err := c.o.Account(q.WithContext(ctx))
	if err != nil {
		return nil, refuse(rest.LoginStatus(err), "%s", err)
	}
	if authz.Operates("User:" + account.User()) { // a key belongs to a user of its own tenant
		return nil, refuse(http.StatusForbidden, "an operator cannot have a session in a tenant: sign in as one of its users")
	}
	if err := endOldestSessions(ctx, account); err != nil {
		return nil, fmt.Errorf("failed to end an old session: %w", err)
	}
	key, secret, err := account.CreateKey(ctx, keyscope.SessionName, nil, sessionLife)
	if err != nil {
		return nil, fmt.Errorf("failed to create a session: %w", err)
	}
	// A change of the password during this sign-in has not seen the new session.
	if _, err := c.o.Account(q.WithContext(ctx)); err != nil {
		_, _ = account.EndKeys(ctx, elastic.KeyQuery{IDs: []string{key.ID}}) // no client gets its secret anyway
		return nil, refuse(rest.LoginStatus(err), "%s", err)
	}
	q.setCookie(base64.StdEncoding.EncodeToString([]byte(key.ID + ":" + secret)))
	return struct{}{}, nil
}

// endOldestSessions makes room for one more.
func endOldestSessions(ctx context.Context, account elastic.Account) error {
	open := account.Keys(elastic.KeyQuery{Name: keyscope.SessionName, User: account.User()})
	if len(open) < maxSessions {
		return nil
	}
	slices.SortFunc(open, func(a, b elastic.Key) int { return b.Created.Compare(a.Created) })
	var oldest elastic.KeyQuery
	for _, key := range open[maxSessions-1:] {
		oldest.IDs = append(oldest.IDs, key.ID)
	}
	_, err := account.EndKeys(ctx, oldest)
	return err
}

func (c *Console) signOut(ctx context.Context, q *request) (any, error) {
	if key := q.login.Key; key != nil {
		account, err := c.o.Account(q.WithContext(ctx))
		if err == nil {
			_, err = account.EndKeys(ctx, elastic.KeyQuery{IDs: []string{key.QualifiedID()}})
		}
		if err != nil {
			return nil, fmt.Errorf("failed to end the session: %w", err)
		}
	}
	q.setCookie("")
	return struct{}{}, nil
}

func hasToken(r *http.Request) bool {
	scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.EqualFold(scheme, "Bearer")
}
