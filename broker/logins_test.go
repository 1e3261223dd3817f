package broker

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	ownsasl "github.com/chronik-stream/chronik/internal/security/sasl"
)

// credential is what Kafka's tools send for a new password.
func credential(name, password string, iterations int32) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
	u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
	u.Name, u.Mechanism, u.Iterations, u.Salt = name, 1, iterations, []byte(rand.Text())
	u.SaltedPassword, _ = pbkdf2.Key(sha256.New, password, u.Salt, int(iterations), sha256.Size)
	return u
}

// alterUsers returns the code for each user that the request names.
func (n *testNode) alterUsers(put []kmsg.AlterUserSCRAMCredentialsRequestUpsertion, remove ...kmsg.AlterUserSCRAMCredentialsRequestDeletion) map[string]int16 {
	n.t.Helper()
	return n.raw().alterUsers(put, remove...)
}

func (c *rawConn) alterUsers(put []kmsg.AlterUserSCRAMCredentialsRequestUpsertion, remove ...kmsg.AlterUserSCRAMCredentialsRequestDeletion) map[string]int16 {
	c.t.Helper()
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Upsertions, req.Deletions = put, remove
	codes := map[string]int16{}
	for _, result := range c.ask(req, 0).(*kmsg.AlterUserSCRAMCredentialsResponse).Results {
		codes[result.User] = result.ErrorCode
	}
	return codes
}

func (n *testNode) addUser(name, password string) {
	n.t.Helper()
	if codes := n.alterUsers([]kmsg.AlterUserSCRAMCredentialsRequestUpsertion{credential(name, password, 4096)}); codes[name] != 0 {
		n.t.Fatalf("user %s: %v", name, codes)
	}
}

// ping sends a request with franz-go.
func (n *testNode) ping(login sasl.Mechanism, opts ...kgo.Opt) error {
	n.t.Helper()
	opts = append(opts, kgo.SeedBrokers(n.addr), kgo.RequestRetries(0))
	if login != nil {
		opts = append(opts, kgo.SASL(login))
	}
	client, err := kgo.NewClient(opts...)
	if err != nil {
		n.t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	_, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	return err
}

func scram256(user, password string) sasl.Mechanism {
	return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
}

func TestClientsLogIn(t *testing.T) {
	n := startNode(t, nil)
	n.addUser("alice", "right")
	for _, auth := range []string{"optional", "required"} {
		for name, login := range map[string]struct {
			as   sasl.Mechanism
			good bool
		}{
			"SCRAM":                         {scram256("alice", "right"), true},
			"SCRAM with a wrong password":   {scram256("alice", "wrong"), false},
			"SCRAM of nobody":               {scram256("bob", "right"), false},
			"a mechanism without a key":     {scram.Auth{User: "alice", Pass: "right"}.AsSha512Mechanism(), false},
			"PLAIN":                         {plain.Auth{User: "alice", Pass: "right"}.AsMechanism(), true},
			"PLAIN with a wrong password":   {plain.Auth{User: "alice", Pass: "wrong"}.AsMechanism(), false},
			"no login":                      {nil, auth == "optional"},
			"PLAIN on behalf of somebody":   {plain.Auth{Zid: "root", User: "alice", Pass: "right"}.AsMechanism(), false},
			"PLAIN on behalf of themselves": {plain.Auth{Zid: "alice", User: "alice", Pass: "right"}.AsMechanism(), true},
		} {
			err := n.ping(login.as)
			if (err == nil) != login.good || !login.good && login.as != nil && !errors.Is(err, kerr.SaslAuthenticationFailed) {
				t.Errorf("%s, where a login is %s: %v", name, auth, err)
			}
		}
		n.stop()
		n.options.Security.KafkaAuth = "required"
		n.start()
	}
}

// TestOldHandshake authenticates like kafka-python 2.0, with bare tokens after version 0 of SaslHandshake.
func TestOldHandshake(t *testing.T) {
	n := startNode(t, nil)
	n.addUser("alice", "right")
	n.stop()
	n.options.Security.KafkaAuth = "required"
	n.start()
	for password, good := range map[string]bool{"right": true, "wrong": false} {
		c := n.raw()
		req := kmsg.NewPtrSASLHandshakeRequest()
		req.Mechanism = "PLAIN"
		if resp := c.ask(req, 0).(*kmsg.SASLHandshakeResponse); resp.ErrorCode != 0 || len(resp.SupportedMechanisms) != 3 {
			t.Fatalf("%+v", resp)
		}
		token := "\x00alice\x00" + password
		if _, err := c.conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...)); err != nil {
			t.Fatal(err)
		}
		answer, err := c.frame()
		if !good {
			if !errors.Is(err, io.EOF) {
				t.Errorf("a wrong password is answered with %q, %v", answer, err)
			}
			continue
		}
		if err != nil || len(answer) != 0 {
			t.Fatalf("the answer is %q, %v", answer, err)
		}
		if resp := c.ask(kmsg.NewPtrMetadataRequest(), 5).(*kmsg.MetadataResponse); len(resp.Brokers) != 1 {
			t.Errorf("%+v", resp)
		}
	}
}

// TestLoginsInOrder checks that a SASL token needs a handshake, and that a connection authenticates once.
func TestLoginsInOrder(t *testing.T) {
	n := startNode(t, nil)
	n.addUser("alice", "right")
	c := n.raw()
	step := func(token string) *kmsg.SASLAuthenticateResponse {
		req := kmsg.NewPtrSASLAuthenticateRequest()
		req.SASLAuthBytes = []byte(token)
		return c.ask(req, 2).(*kmsg.SASLAuthenticateResponse)
	}
	handshake := func(mechanism string) int16 {
		req := kmsg.NewPtrSASLHandshakeRequest()
		req.Mechanism = mechanism
		return c.ask(req, 1).(*kmsg.SASLHandshakeResponse).ErrorCode
	}
	if code := step("\x00alice\x00right").ErrorCode; code != kerr.IllegalSaslState.Code {
		t.Errorf("a token without a handshake: %d", code)
	}
	if code := handshake("GSSAPI"); code != kerr.UnsupportedSaslMechanism.Code {
		t.Errorf("an unknown mechanism: %d", code)
	}
	if handshake("PLAIN") != 0 || step("\x00alice\x00right").ErrorCode != 0 {
		t.Fatal("no login")
	}
	if code := handshake("PLAIN"); code != kerr.IllegalSaslState.Code {
		t.Errorf("a second handshake: %d", code)
	}
	if code := step("\x00alice\x00right").ErrorCode; code != kerr.IllegalSaslState.Code {
		t.Errorf("a second login: %d", code)
	}
}

func TestUsersAreAlteredAsKafkaDoes(t *testing.T) {
	n := startNode(t, nil)
	deletion := func(name string, mechanism int8) kmsg.AlterUserSCRAMCredentialsRequestDeletion {
		return kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: name, Mechanism: mechanism}
	}
	few, short, odd := credential("few", "x", 4096), credential("short", "x", 4096), credential("odd", "x", 4096)
	few.Iterations, short.SaltedPassword, odd.Mechanism = 4095, []byte("x"), 3
	codes := n.alterUsers([]kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		credential("alice", "a", 4096), credential("bob", "b", 16384), few, short, odd, credential("twice", "a", 4096), credential("twice", "b", 4096),
		credential("", "x", 4096), credential("acme/x", "x", 4096),
	}, deletion("nobody", 1))
	for name, want := range map[string]*kerr.Error{
		"alice": nil, "bob": nil, "few": kerr.UnacceptableCredential, "short": kerr.UnacceptableCredential, "odd": kerr.UnsupportedSaslMechanism,
		"twice": kerr.DuplicateResource, "": kerr.UnacceptableCredential, "acme/x": kerr.UnacceptableCredential, "nobody": kerr.ResourceNotFound,
	} {
		if got := kerr.ErrorForCode(codes[name]); want == nil && got != nil || want != nil && got != want {
			t.Errorf("%q: %v, want %v", name, got, want)
		}
	}
	describe := func(names ...string) (found []string) {
		req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
		for _, name := range names {
			req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
		}
		for _, u := range n.raw().ask(req, 0).(*kmsg.DescribeUserSCRAMCredentialsResponse).Results {
			if u.ErrorCode != 0 {
				found = append(found, u.User+": "+kerr.ErrorForCode(u.ErrorCode).(*kerr.Error).Message)
			} else if c := u.CredentialInfos; len(c) != 1 || c[0].Mechanism != 1 || c[0].Iterations < 4096 {
				t.Errorf("%+v", u)
			} else {
				found = append(found, u.User)
			}
		}
		return found
	}
	if got := strings.Join(describe(), ", "); got != "alice, bob" {
		t.Errorf("all users are %s", got)
	}
	if got := strings.Join(describe("bob", "carol", "alice", "alice"), ", "); got != "bob, carol: RESOURCE_NOT_FOUND, alice: DUPLICATE_RESOURCE" {
		t.Errorf("three users are %s", got)
	}
	if codes := n.alterUsers(nil, deletion("alice", 1)); codes["alice"] != 0 || len(describe()) != 1 {
		t.Errorf("after a deletion (%v): %v", codes, describe())
	}
	n.stop()
	n.start()
	if got := describe(); len(got) != 1 || n.ping(scram256("bob", "b")) != nil {
		t.Errorf("after a restart: %v", got)
	}
}

// unpackedBundle returns the concatenated files of a debug bundle.
func (n *testNode) unpackedBundle() string {
	packed := n.askWeb("GET", "/v1/debug/bundle", "").Body.Bytes()
	files, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		n.t.Fatalf("%v: %s", err, packed)
	}
	var all strings.Builder
	for _, f := range files.File {
		in, err := f.Open()
		if err == nil && strings.HasSuffix(f.Name, ".pprof") {
			in, err = gzip.NewReader(in)
		}
		if err == nil {
			_, err = io.Copy(&all, in)
		}
		if err != nil {
			n.t.Fatalf("%s: %v", f.Name, err)
		}
	}
	return all.String()
}

// TestNoSecretIsKept checks that passwords, delegation tokens, API keys and their equivalents do not appear in the data
// directory, the log, the metrics, list responses or a debug bundle.
func TestNoSecretIsKept(t *testing.T) {
	t.Parallel()
	const canary, wrong = "canary-3f9a-right", "canary-3f9a-wrong"
	var said bytes.Buffer
	n := &testNode{t: t, dir: t.TempDir(), logTo: slog.New(slog.NewTextHandler(&said, &slog.HandlerOptions{Level: slog.LevelDebug}))}
	n.start()
	u := credential("alice", canary, 4096)
	secrets := map[string][]byte{"password": []byte("canary-3f9a"), "salted password": bytes.Clone(u.SaltedPassword)}
	mac := hmac.New(sha256.New, u.SaltedPassword)
	mac.Write([]byte("Client Key"))
	secrets["client key"] = mac.Sum(nil)
	if codes := n.alterUsers([]kmsg.AlterUserSCRAMCredentialsRequestUpsertion{u}); codes["alice"] != 0 {
		t.Fatal(codes)
	}
	for _, login := range []sasl.Mechanism{
		scram256("alice", canary), plain.Auth{User: "alice", Pass: canary}.AsMechanism(), plain.Auth{User: "alice", Pass: wrong}.AsMechanism(),
		plain.Auth{User: canary, Pass: "x"}.AsMechanism(), // typed into the wrong place
	} {
		_ = n.ping(login)
	}
	alice := n.raw()
	if code, _ := alice.plainLogin("alice", canary); code != 0 {
		t.Fatal(code)
	}
	token := alice.createToken(3, time.Hour, "")
	secrets["HMAC of a token"], secrets["password of a token"] = bytes.Clone(token.HMAC), []byte(base64.StdEncoding.EncodeToString(token.HMAC))
	for _, login := range tokenLogins(token) {
		if err := n.ping(login); err != nil {
			t.Errorf("a token: %v", err)
		}
	}
	alice.renewToken(2, token.HMAC)
	request := &http.Request{Header: http.Header{}}
	request.SetBasicAuth("alice", canary)
	status, key := n.web("POST", "/_security/api_key", request.Header.Get("Authorization"), `{"name":"job"}`)
	_, secret, given := ownsasl.ParseKey("ApiKey " + key.Encoded)
	if status != http.StatusOK || !given {
		t.Fatalf("no API key: %d", status)
	}
	secrets["API key"], secrets["form of an API key"] = []byte(secret), []byte(key.Encoded)
	n.web("GET", "/_security/_authenticate", "ApiKey "+key.Encoded, "")
	n.web("GET", "/_security/_authenticate", "ApiKey "+key.Encoded[4:], "")
	lists := fmt.Sprintf("%s %s", alice.describeTokens(3).AppendTo(nil), n.ask("GET", "/_security/api_key", "ApiKey "+key.Encoded, "").Body)
	families, err := n.b.options.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	n.createTopic("orders", 1, "search.enable", "true")
	n.raw().produce(9, -1, "orders", 0, testBatch(t, nil, "canary-of-a-record"))
	bundle := n.unpackedBundle()
	if !strings.Contains(bundle, "login failed") || !strings.Contains(bundle, "orders") || strings.Contains(bundle, "canary-of-a-record") {
		t.Error("the bundle lacks the log or the topic, or holds a record")
	}
	n.stop()
	said.WriteString(lists + bundle)
	for _, f := range families {
		said.WriteString(f.String())
	}
	held := 0
	look := func(where string, data []byte) {
		for what, secret := range secrets {
			if bytes.Contains(data, secret) {
				t.Errorf("%s holds the %s", where, what)
			}
		}
		if bytes.Contains(data, u.Salt) {
			held++
		}
	}
	look("the log, a metric, a list or the bundle", said.Bytes())
	err = filepath.WalkDir(n.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		look(path, data)
		return err
	})
	if err != nil || held == 0 || !strings.Contains(said.String(), "login failed") {
		t.Errorf("nothing was looked at: %v, %d files with the salt", err, held)
	}
}
