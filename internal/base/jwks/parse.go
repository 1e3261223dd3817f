package jwks

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// maxSkipped bounds the unusable keys that one log line names.
const maxSkipped = 20

// parse returns the signing keys of a set, and describes those that it cannot use. Encryption keys are in neither list.
func parse(text []byte) (set jose.JSONWebKeySet, skipped []string, err error) {
	var all struct{ Keys []map[string]any }
	if err := json.Unmarshal(text, &all); err != nil {
		return set, nil, fmt.Errorf("not a JSON Web Key Set: %w", err)
	}
	for _, members := range all.Keys {
		if operations, limited := members["key_ops"].([]any); members["use"] == "enc" || limited && !slices.Contains(operations, any("verify")) {
			continue
		}
		if key, err := parseKey(members); err == nil {
			set.Keys = append(set.Keys, key)
		} else if len(skipped) < maxSkipped {
			skipped = append(skipped, fmt.Sprintf("%.80v: %.200v", members["kid"], err))
		}
	}
	if withdrawn := all.Keys != nil && len(all.Keys) == 0; len(set.Keys) == 0 && !withdrawn {
		return set, skipped, errors.New("no public signing key found; the URL must be the provider's jwks_uri")
	}
	return set, skipped, nil
}

// parseKey reads only the members that verifying a signature needs. Providers publish certificates (x5c) and
// thumbprints (x5t) that a strict parser rejects, and nothing here depends on them.
func parseKey(members map[string]any) (key jose.JSONWebKey, err error) {
	if members["d"] != nil || members["k"] != nil {
		return key, errors.New("it is a private or shared key")
	}
	needed := map[string]string{}
	for _, name := range []string{"kty", "kid", "use", "alg", "crv", "n", "e", "x", "y"} {
		if value, _ := members[name].(string); value != "" {
			needed[name] = value
		}
	}
	for _, name := range []string{"n", "e", "x", "y"} {
		if value, ok := needed[name]; ok {
			needed[name] = normalize(value, coordinateBytes[needed["crv"]])
		}
	}
	text, err := json.Marshal(needed)
	if err == nil {
		err = key.UnmarshalJSON(text)
	}
	if err == nil && (!key.Valid() || !key.IsPublic() || key.Use != "" && key.Use != "sig") {
		err = errors.New("it is not a public signing key")
	}
	return key, err
}

var coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}

// normalize rewrites a number in base64url without padding and, unless size is 0, in that many bytes. Some providers
// use standard base64, and some add or drop leading zeros.
func normalize(number string, size int) string {
	number = strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(number)
	raw, err := base64.RawURLEncoding.DecodeString(number)
	if n := new(big.Int).SetBytes(raw); err == nil && size > 0 && n.BitLen() <= 8*size {
		return base64.RawURLEncoding.EncodeToString(n.FillBytes(make([]byte, size)))
	}
	return number
}
