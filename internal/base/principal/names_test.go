package principal

import "testing"

func TestNamesMeanWhatTheyLookLike(t *testing.T) {
	for _, c := range []struct {
		name            string
		user, principal bool // whether it is accepted as such
		shown           string
	}{
		{"alice", true, true, "User:alice"},
		{"Jürgen Groß", true, true, "User:Jürgen Groß"},
		{"CN=*.example.org,O=A", true, true, "User:CN=*.example.org,O=A"},
		{"repo:acme:main", false, true, "User:repo:acme:main"},
		{"ANONYMOUS", false, true, "User:ANONYMOUS"},
		{"*", false, true, "User:*"},
		{"ali*", false, false, "User:ali*"},
		{"*-prod", true, false, "User:*-prod"},
		{"alice, bob", true, false, "User:alice, bob"},
		{"alice;bob", true, false, "User:alice;bob"},
		{"CN=a,User:CN=b", false, false, "User:CN=a,User:CN=b"},
		{"user:alice", false, false, "User:user:alice"},
		{"Group:staff", false, false, "User:Group:staff"},
		{"'alice'", true, false, "User:'alice'"},
		{"<default>", false, false, "User:<default>"},
		{"auth0|4711", true, true, "User:auth0|4711"},
		{"spiffe://example.org/ns/a,b", false, true, "User:spiffe://example.org/ns/a,b"},
		{"alice ", false, false, `"User:alice "`},
		{" alice", false, false, `"User: alice"`},
		{"alice\t", false, false, `"User:alice\t"`},
		{"a\u00a0b", false, false, `"User:a\u00a0b"`},
		{"ali\u200bce", false, false, `"User:ali\u200bce"`},
		{"\ufeffalice", false, false, `"User:\ufeffalice"`},
		{"alice\u3164", false, false, `"User:alice\u3164"`},
		{"alice\xff", false, false, `"User:alice\xff"`},
	} {
		user, principal := CheckNewUser(c.name), CheckNew("User:"+c.name)
		if shown := Show("User:" + c.name); (user == nil) != c.user || (principal == nil) != c.principal || shown != c.shown {
			t.Errorf("%q: as a user: %v; as a principal: %v; shown as %s", c.name, user, principal, shown)
		}
	}
	for _, principal := range []string{"user:alice", " User:alice", "User :alice", "alice", "Group:staff"} {
		if CheckNew(principal) == nil {
			t.Errorf("%q is accepted", principal)
		}
	}
}
