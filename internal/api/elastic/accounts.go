package elastic

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/keyscope"
)

// Account is a user who sends a request, with a password or an API key.
type Account interface {
	// User is the name of the user.
	User() string
	// Key returns the API key that the user authenticated with, or nil for a password.
	Key() *Key
	// CreateKey creates an API key for the user with the given lifetime, or without expiry for 0. The secret is returned
	// only here.
	CreateKey(ctx context.Context, name string, metadata []byte, life time.Duration) (k Key, secret string, err error)
	// Keys returns the keys that the user may see.
	Keys(q KeyQuery) []Key
	// EndKeys revokes the matching keys that the user may revoke, and returns their ids.
	EndKeys(ctx context.Context, q KeyQuery) (ids []string, err error)
}

// Key is an API key, which authenticates a user in place of a password.
type Key struct {
	ID, Name, User   string
	Created, Expires time.Time // Expires: zero if never
	Metadata         []byte    // a JSON object, empty for none
	Scope            keyscope.Scope
}

// KeyQuery selects keys. An empty field matches any key.
type KeyQuery struct {
	IDs  []string
	Name string // a trailing * matches any suffix
	User string
}

// Matches reports whether q selects k.
func (q *KeyQuery) Matches(k *Key) bool {
	named := q.Name == "" || q.Name == k.Name
	if start, open := strings.CutSuffix(q.Name, "*"); open {
		named = strings.HasPrefix(k.Name, start)
	}
	listed := len(q.IDs) == 0
	for _, id := range q.IDs {
		listed = listed || id == k.ID
	}
	return named && listed && (q.User == "" || q.User == k.User)
}

// realm is the name of the authentication realm in responses.
const realm = "chronik"

type realmOf struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// authenticate returns the identity of the request's sender.
func (h *handler) authenticate(_ context.Context, q *request) (reply, error) {
	if _, err := q.options(); err != nil {
		return reply{}, err
	}
	who, err := q.account()
	if err != nil {
		return reply{}, err
	}
	from, by := realmOf{realm, "native"}, "realm"
	answer := map[string]any{
		"username": who.User(), "roles": []string{}, "full_name": nil, "email": nil, "metadata": struct{}{}, "enabled": true,
	}
	if key := who.Key(); key != nil {
		from, by = realmOf{"_es_api_key", "_es_api_key"}, "api_key"
		answer["api_key"] = map[string]string{"id": key.ID, "name": key.Name}
	}
	answer["authentication_realm"], answer["lookup_realm"], answer["authentication_type"] = from, from, by
	return reply{status: http.StatusOK, body: marshal(answer)}, nil
}

func (h *handler) apiKey(ctx context.Context, q *request) (reply, error) {
	who, err := q.account()
	if err != nil {
		return reply{}, err
	}
	switch q.method {
	case http.MethodPost, http.MethodPut:
		return createKey(ctx, q, who)
	case http.MethodDelete:
		return endKeys(ctx, q, who)
	}
	return listKeys(q, who)
}

// newKey is the body of a request to create a key.
type newKey struct {
	Name        string                     `json:"name"`
	Expiration  string                     `json:"expiration"`
	Descriptors map[string]json.RawMessage `json:"role_descriptors"`
	Metadata    map[string]json.RawMessage `json:"metadata"`
}

func createKey(ctx context.Context, q *request, who Account) (reply, error) {
	if _, err := q.options("refresh"); err != nil { // a key is usable at once, whatever the value
		return reply{}, err
	}
	var wanted newKey
	if err := q.decode("api_key_request", &wanted); err != nil {
		return reply{}, err
	}
	life, metadata, err := wanted.check()
	if err != nil {
		return reply{}, err
	}
	scope, err := scopeOf(wanted.Descriptors)
	if err != nil {
		return reply{}, dsl.Errorf(dsl.IllegalArgument, "[role_descriptors] %s", err)
	}
	var key Key
	var secret string
	if scoped, ok := who.(scopedAccount); ok {
		key, secret, err = scoped.CreateScopedKey(ctx, wanted.Name, metadata, life, scope)
	} else if scope.Limited() {
		err = dsl.Errorf(dsl.IllegalArgument, "[role_descriptors] is not supported")
	} else {
		key, secret, err = who.CreateKey(ctx, wanted.Name, metadata, life)
	}
	if err != nil {
		return reply{}, err
	}
	answer := struct {
		ID         string `json:"id"`
		Name       string `json:"name"`
		Expiration int64  `json:"expiration,omitempty"` // ms since the epoch
		Secret     string `json:"api_key"`
		Encoded    []byte `json:"encoded"`
	}{key.ID, key.Name, 0, secret, []byte(key.ID + ":" + secret)}
	if !key.Expires.IsZero() {
		answer.Expiration = key.Expires.UnixMilli()
	}
	return reply{status: http.StatusOK, body: marshal(answer)}, nil
}

// maxKeyName is the same limit as in Elasticsearch.
const maxKeyName = 256

func (k *newKey) check() (life time.Duration, metadata []byte, err error) {
	ok := true
	if k.Expiration != "" {
		life, ok = dsl.ParseDuration(k.Expiration)
	}
	switch {
	case k.Name == "":
		return 0, nil, invalidKey("api key name is required")
	case len(k.Name) > maxKeyName:
		return 0, nil, invalidKey("api key name may not be more than " + strconv.Itoa(maxKeyName) + " characters long")
	case strings.TrimSpace(k.Name) != k.Name:
		return 0, nil, invalidKey("api key name may not begin or end with whitespace")
	case strings.HasPrefix(k.Name, "_"):
		return 0, nil, invalidKey("api key name may not begin with an underscore")
	case k.Expiration != "" && (!ok || life <= 0):
		return 0, nil, dsl.Errorf(dsl.IllegalArgument, "[expiration] must be a duration like 12h or 30d, found [%s]", k.Expiration)
	}
	for name := range k.Metadata {
		if strings.HasPrefix(name, "_") {
			return 0, nil, invalidKey("API key metadata keys may not start with [_]")
		}
	}
	if len(k.Metadata) > 0 {
		metadata = marshal(k.Metadata)
	}
	return life, metadata, nil
}

func invalidKey(why string) error {
	return dsl.Errorf("action_request_validation_exception", "Validation Failed: 1: %s;", why)
}

// decode parses a body that must be an object without unknown fields.
func (q *request) decode(what string, into any) error {
	in := json.NewDecoder(strings.NewReader(string(q.body)))
	in.DisallowUnknownFields()
	if len(q.body) == 0 {
		return dsl.Errorf(dsl.ParsingException, "request body is required")
	}
	if err := in.Decode(into); err != nil {
		return dsl.Errorf("x_content_parse_exception", "[%s] %s", what, strings.TrimPrefix(err.Error(), "json: "))
	}
	return nil
}

func listKeys(q *request, who Account) (reply, error) {
	own := []string{"id", "name", "username", "realm_name", "owner", "active_only", "with_limited_by", "with_profile_uid"}
	if _, err := q.options(own...); err != nil {
		return reply{}, err
	}
	for _, flag := range own[4:] {
		if err := q.only(flag, "", "true", "false"); err != nil {
			return reply{}, err
		}
	}
	query := KeyQuery{Name: q.values.Get("name"), User: q.values.Get("username")}
	if id := q.values.Get("id"); id != "" {
		query.IDs = []string{id}
	}
	if q.values.Has("owner") && q.values.Get("owner") != "false" {
		query.User = who.User()
	}
	keys := []map[string]any{}
	if from := q.values.Get("realm_name"); from == "" || from == realm {
		for _, k := range who.Keys(query) {
			keys = append(keys, k.describe())
		}
	}
	status := http.StatusOK
	if len(keys) == 0 && len(query.IDs) > 0 {
		status = http.StatusNotFound
	}
	return reply{status: status, body: marshal(map[string]any{"api_keys": keys})}, nil
}

func (k *Key) describe() map[string]any {
	metadata := json.RawMessage("{}")
	if len(k.Metadata) > 0 {
		metadata = k.Metadata
	}
	answer := map[string]any{
		"id": k.ID, "name": k.Name, "type": "rest", "creation": k.Created.UnixMilli(), "invalidated": false, "username": k.User,
		"realm": realm, "realm_type": "native", "metadata": metadata, "role_descriptors": descriptorsOf(k.Scope),
	}
	if !k.Expires.IsZero() {
		answer["expiration"] = k.Expires.UnixMilli()
	}
	return answer
}

func endKeys(ctx context.Context, q *request, who Account) (reply, error) {
	if _, err := q.options(); err != nil {
		return reply{}, err
	}
	var wanted struct {
		ID    string   `json:"id"`
		IDs   []string `json:"ids"`
		Name  string   `json:"name"`
		User  string   `json:"username"`
		Realm string   `json:"realm_name"`
		Own   bool     `json:"owner"`
	}
	if err := q.decode("invalidate_api_key", &wanted); err != nil {
		return reply{}, err
	}
	if wanted.IDs != nil && len(wanted.IDs) == 0 { // it must not mean all keys
		return reply{}, invalidKey("Field [ids] cannot be an empty array")
	}
	query := KeyQuery{IDs: wanted.IDs, Name: wanted.Name, User: wanted.User}
	if wanted.ID != "" {
		query.IDs = append(query.IDs, wanted.ID)
	}
	if wanted.Own {
		query.User = who.User()
	}
	if len(query.IDs) == 0 && query.Name == "" && query.User == "" && wanted.Realm == "" {
		return reply{}, invalidKey("One of [api key id, api key name, username, realm name] must be specified if [owner] flag is false")
	}
	ended := []string{}
	if wanted.Realm == "" || wanted.Realm == realm {
		ids, err := who.EndKeys(ctx, query)
		if err != nil {
			return reply{}, err
		}
		ended = append(ended, ids...)
	}
	return reply{status: http.StatusOK, body: marshal(map[string]any{
		"invalidated_api_keys": ended, "previously_invalidated_api_keys": []string{}, "error_count": 0,
	})}, nil
}
