package sasl

import (
	"bytes"
	"context"
	"crypto/hmac"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/xdg-go/scram"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// few is a low iteration count, because these tests do not test password strength.
const few = 64

// people are the users of a test by name and mechanism.
type people map[string]map[Mechanism]Verifier

func (p people) Verifier(name string, m Mechanism) (Verifier, bool) {
	v, ok := p[name][m]
	return v, ok
}

// Token returns a token named "token of alice", with alice's password.
func (p people) Token(id string, m Mechanism) (Token, bool) {
	owner, ok := strings.CutPrefix(id, "token of ")
	v, known := p[owner][m]
	return Token{Verifier: v, Owner: owner, Until: time.Unix(1000, 0)}, ok && known
}

func (people) Canonical(name string) string { return name }
func (people) DecoyKey() []byte             { return []byte("the key of the cluster") }

func (p people) add(t fatalfer, name string, password Secret, mechanisms ...Mechanism) {
	t.Helper()
	p[name] = map[Mechanism]Verifier{}
	for _, m := range mechanisms {
		v, err := m.Derive(password, []byte("salt of "+name), few)
		if err != nil {
			t.Fatalf("%v", err)
		}
		p[name][m] = v
	}
}

type fatalfer interface {
	Helper()
	Fatalf(format string, args ...any)
}

func fixedNonce() string { return "server" }

func newTestPasswords() *Passwords { return NewPasswords([]byte("k"), 1, time.Now) }

// login runs the client side of an exchange, and returns the server's responses.
func login(t fatalfer, users Users, m Mechanism, name, password, as string) (answers []string, err error) {
	t.Helper()
	x := Begin(m, Means{Users: users, Nonce: fixedNonce, Passwords: newTestPasswords()})
	if m == Plain {
		_, done, err := x.Step(t0, []byte(as+"\x00"+name+"\x00"+password))
		if err == nil && !done {
			t.Fatalf("PLAIN is not over after its token")
		}
		return nil, err
	}
	client, err := scram.HashGeneratorFcn(m.hash()).NewClientUnprepped(name, password, as)
	if err != nil {
		t.Fatalf("%v", err)
	}
	conversation := client.WithMinIterations(1).WithNonceGenerator(func() string { return "client" }).NewConversation()
	said := ""
	for {
		token, err := conversation.Step(said)
		if err != nil {
			t.Fatalf("the client refuses %q: %v", said, err)
		}
		answer, done, err := x.Step(t0, []byte(token))
		if err != nil {
			return answers, err
		}
		said = string(answer)
		answers = append(answers, said)
		if done {
			if _, err := conversation.Step(said); err != nil || !conversation.Valid() || x.User() != name {
				t.Fatalf("the client does not believe the server: %v", err)
			}
			return answers, nil
		}
	}
}

var t0 = context.Background()

// TestWhoKnowsThePasswordLogsIn checks, for arbitrary names and passwords, that only the correct password
// authenticates.
func TestWhoKnowsThePasswordLogsIn(t *testing.T) {
	text := rapid.StringMatching(`[a-z,=ä😀 "']{1,8}`)
	rapid.Check(t, func(t *rapid.T) {
		users := people{}
		name, password := text.Draw(t, "name"), text.Draw(t, "password")
		kept := rapid.SampledFrom([][]Mechanism{{SCRAM256}, {SCRAM512}, {SCRAM256, SCRAM512}}).Draw(t, "kept")
		users.add(t, name, Secret(password), kept...)
		m := rapid.SampledFrom([]Mechanism{SCRAM256, SCRAM512, Plain}).Draw(t, "mechanism")
		_, possible := users[name][m]
		possible = possible || m == Plain
		tried, triedName := password, name
		if rapid.Bool().Draw(t, "wrong") {
			tried, triedName = text.Draw(t, "tried"), text.Draw(t, "as")
		}
		as := rapid.SampledFrom([]string{"", triedName, "root"}).Draw(t, "on behalf of")
		want := possible && tried == password && triedName == name && as != "root"
		if _, err := login(t, users, m, triedName, tried, as); (err == nil) != want || err != nil && err != ErrFailed {
			t.Fatalf("%s of %q with %q as %q: %v", m, triedName, tried, as, err)
		}
	})
}

// TestLoginDoesNotRevealWhichUsersExist: a user that does not exist has a salt that stays the same, and fails only with the proof.
func TestLoginDoesNotRevealWhichUsersExist(t *testing.T) {
	users := people{}
	users.add(t, "alice", "right", SCRAM256)
	seen := map[string]string{}
	for _, name := range []string{"alice", "bob", "carol"} {
		first, err := login(t, users, SCRAM256, name, "wrong", "")
		again, _ := login(t, users, SCRAM256, name, "other", "")
		if err != ErrFailed || len(first) != 1 || first[0] != again[0] {
			t.Errorf("%s hears %q, then %q, then %v", name, first, again, err)
		}
		if other, ok := seen[first[0]]; ok {
			t.Errorf("%s has the salt of %s", name, other)
		}
		seen[first[0]] = name
	}
	if _, err := login(t, users, SCRAM512, "alice", "right", ""); err != ErrFailed {
		t.Errorf("a mechanism for which nothing is kept: %v", err)
	}
}

// TestDelegationTokens checks that a token authenticates its owner, and is not a user even if it has a user's name.
func TestDelegationTokens(t *testing.T) {
	for name, c := range map[string]struct {
		id, extension string
		want          bool
	}{
		"a user": {"id", "", true}, "a user as a token": {"id", ",tokenauth=true", false},
		"a token": {"token of id", ",tokenauth=true", true}, "a token as a user": {"token of id", "", false},
		"a token among other extensions": {"token of id", ",x=y,tokenauth=true,z=", true}, "no extension of ours": {"token of id", ",tokenauth=false", false},
	} {
		x, done, err := proved(t, c.id, c.extension, "clientserver")
		if done != c.want || done && (x.User() != "id" || x.Until().IsZero() != (x.Token() == "")) {
			t.Errorf("%s: %v %v as %s until %v", name, done, err, x.User(), x.Until())
		}
	}
}

// TestNonces covers the exchange's nonce, and the form that older versions of librdkafka send.
func TestNonces(t *testing.T) {
	for nonce, good := range map[string]bool{"clientserver": true, "clientclientserver": true, "client": false, "server": false, "clientserverx": false, "": false} {
		if _, done, err := proved(t, "id", "", nonce); done != good {
			t.Errorf("with %q: %v %v", nonce, done, err)
		}
	}
}

// TestTwoPasswords checks that an older password is valid alongside the new one, for every mechanism, until it is
// removed.
func TestTwoPasswords(t *testing.T) {
	users, passwords := people{}, newTestPasswords()
	users.add(t, "alice", "old", SCRAM256, SCRAM512)
	old := users["alice"]
	users.add(t, "alice", "new", SCRAM256, SCRAM512)
	knows := func(m Mechanism, password string) bool {
		if m == Plain {
			right, err := passwords.Match(t0, SCRAM256, users["alice"][SCRAM256], Secret(password))
			return right && err == nil
		}
		_, err := login(t, users, m, "alice", password, "")
		return err == nil
	}
	for _, both := range []bool{false, true, false} {
		for m, v := range users["alice"] {
			v.Older = nil
			if older := old[m]; both {
				v.Older = &older
			}
			users["alice"][m] = v
		}
		for _, m := range []Mechanism{SCRAM256, SCRAM512, Plain} {
			if !knows(m, "new") || knows(m, "old") != both || knows(m, "other") {
				t.Errorf("%s, with both %v: new %v, old %v, other %v", m, both, knows(m, "new"), knows(m, "old"), knows(m, "other"))
			}
		}
	}
}

// proved runs an exchange by hand, with a correct proof.
func proved(t *testing.T, id, extension, nonce string) (x Exchange, done bool, err error) {
	users := people{}
	users.add(t, "id", "key", SCRAM256)
	x = Begin(SCRAM256, Means{Users: users, Nonce: fixedNonce})
	bare := "n=" + id + ",r=client" + extension
	answer, _, err := x.Step(t0, []byte("n,,"+bare))
	if err != nil {
		t.Fatal(err)
	}
	final := "c=biws,r=" + nonce
	salted, _ := SCRAM256.salted("key", []byte("salt of id"), few)
	key, signature := SCRAM256.mac(salted, "Client Key"), SCRAM256.mac(users["id"][SCRAM256].StoredKey, bare+","+string(answer)+","+final)
	for i := range key {
		key[i] ^= signature[i]
	}
	_, done, err = x.Step(t0, []byte(final+",p="+base64.StdEncoding.EncodeToString(key)))
	return x, done, err
}

// TestVerifierOfRFC7677 compares the derivation with the example in the standard.
func TestVerifierOfRFC7677(t *testing.T) {
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	v, err := SCRAM256.Derive("pencil", salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	message := "n=user,r=rOprNGfwEbeRWgbNEkqO,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096," +
		"c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	want, _ := base64.StdEncoding.DecodeString("6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")
	if got := SCRAM256.mac(v.ServerKey, message); !hmac.Equal(got, want) {
		t.Errorf("server signature %x, want %x", got, want)
	}
}

// TestAPasswordIsDerivedOnce checks that a password is cached until it changes or the cache entry expires.
func TestAPasswordIsDerivedOnce(t *testing.T) {
	now := time.Unix(0, 0)
	p := NewPasswords([]byte("k"), 1, func() time.Time { return now })
	v, _ := SCRAM256.Derive("right", nil, few)
	match := func(v Verifier, password Secret) error {
		ctx, cancel := context.WithCancel(t0)
		cancel()
		p.turns <- struct{}{} // a call that must derive a key now has to wait, and sees the canceled context
		defer func() { <-p.turns }()
		_, err := p.Match(ctx, SCRAM256, v, password)
		return err
	}
	if err := match(v, "right"); !errors.Is(err, context.Canceled) {
		t.Errorf("the first time: %v", err)
	}
	for password, want := range map[Secret]bool{"right": true, "wrong": false} {
		if got, err := p.Match(t0, SCRAM256, v, password); got != want || err != nil {
			t.Errorf("%v, %v", got, err)
		}
	}
	if match(v, "right") != nil || match(v, "wrong") == nil {
		t.Error("only what was right needs no derivation")
	}
	if v, _ := SCRAM256.Derive("new", nil, few); match(v, "right") == nil {
		t.Error("the old password is remembered")
	}
	now = now.Add(rememberFor)
	if match(v, "right") == nil {
		t.Error("it is remembered for ever")
	}
}

func TestSecretsDoNotPrint(t *testing.T) {
	const canary = "canary-5f2a"
	s := Secret(canary)
	var out bytes.Buffer
	slog.New(slog.NewJSONHandler(&out, nil)).Info("x", "a", s, "b", struct{ S Secret }{s})
	slog.New(slog.NewTextHandler(&out, nil)).Info("x", "a", s, "b", struct{ S Secret }{s}, "c", []any{s})
	for _, verb := range []string{"%s", "%v", "%+v", "%#v", "%q", "%x", "%d"} {
		fmt.Fprintf(&out, verb+verb, s, struct{ S Secret }{s})
	}
	if text := out.String(); strings.Contains(text, canary) || strings.Contains(text, fmt.Sprintf("%x", canary)) {
		t.Error(text)
	}
}

func TestNames(t *testing.T) {
	for name, good := range map[string]bool{
		"alice": true, "Ä 😀": true, "a@b": true, "": false, "@local": false, "acme/alice": false, "a\x00": false, "a\n": false, "\xff": false,
		strings.Repeat("a", 255): true, strings.Repeat("a", 256): false,
	} {
		if err := CheckName(name); (err == nil) != good {
			t.Errorf("%.20q: %v", name, err)
		}
	}
}

// FuzzExchange checks that no garbage authenticates, or gets more than one response.
func FuzzExchange(f *testing.F) {
	for _, seed := range []string{"n,,n=alice,r=c", "n,,n=alice,r=c,tokenauth=true", "y,a=x,n=a=2Cb,r=", "p=tls-exporter,,n=a,r=b", "\x00alice\x00no", "\x00\x00", ",,,,", "c=biws,r=cserver,p="} {
		f.Add([]byte(seed), []byte("c=biws,r=cserver,p=AAAA"))
	}
	users := people{}
	users.add(f, "alice", "a password that nobody guesses", SCRAM256)
	testutil.Fuzz(f, func(t *testing.T, first, second []byte) {
		if as, name, password, err := splitPlain(first); err == nil && as+"\x00"+name+"\x00"+string(password) != string(first) {
			t.Fatalf("%q is %q, %q and a password", first, as, name) // a derivation for each would take too long
		}
		for _, m := range []Mechanism{SCRAM256, SCRAM512} {
			x := Begin(m, Means{Users: users, Nonce: fixedNonce})
			for _, token := range [][]byte{first, second, second} {
				answer, done, err := x.Step(t0, token)
				if done || err != nil && (err != ErrFailed || answer != nil) {
					t.Fatalf("%s of %q: %q %v %v", m, token, answer, done, err)
				}
			}
		}
	})
}

// The final message repeats the GS2 header, with or without the user's own name in it.
func TestHeaderInTheFinalMessage(t *testing.T) {
	users := people{}
	users.add(t, "id", "key", SCRAM256)
	for _, c := range []struct {
		first, final, password, reason string
	}{
		{"n,a=id,", "n,a=id,", "key", ""},
		{"n,a=id,", "n,,", "key", ""},
		{"n,a=root,", "n,,", "key", otherAuthzid},
		{"n,,", "n,a=root,", "key", "malformed SASL message"},
		{"y,,", "n,,", "key", "malformed SASL message"},
		{"n,a=id,", "n,,", "other", wrongPassword},
	} {
		x := &scramExchange{mechanism: SCRAM256, users: users, draw: fixedNonce}
		const bare = "n=id,r=client"
		answer, _, err := x.Step(t0, []byte(c.first+bare))
		if err != nil {
			t.Fatal(err)
		}
		final := "c=" + base64.StdEncoding.EncodeToString([]byte(c.final)) + ",r=clientserver"
		salted, _ := SCRAM256.salted(Secret(c.password), []byte("salt of id"), few)
		proof := SCRAM256.mac(salted, "Client Key")
		for i, b := range SCRAM256.mac(users["id"][SCRAM256].StoredKey, bare+","+string(answer)+","+final) {
			proof[i] ^= b
		}
		_, done, err := x.Step(t0, []byte(final+",p="+base64.StdEncoding.EncodeToString(proof)))
		if done != (c.reason == "") || !done && x.Reason() != c.reason {
			t.Errorf("%+v: done %v, %v, reason %q", c, done, err, x.Reason())
		}
	}
}
