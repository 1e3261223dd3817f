package broker

import (
	"encoding/base64"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/base/localsocket"
	"github.com/chronik-stream/chronik/internal/security/acl"
)

// saslLogin runs the client side of a SASL exchange, and returns the session lifetime.
func (c *rawConn) saslLogin(m sasl.Mechanism) (code int16, life time.Duration) {
	c.t.Helper()
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Mechanism = m.Name()
	if code := c.ask(handshake, 1).(*kmsg.SASLHandshakeResponse).ErrorCode; code != 0 {
		return code, 0
	}
	session, token, err := m.Authenticate(c.t.Context(), "")
	for done := false; err == nil && !done; {
		req := kmsg.NewPtrSASLAuthenticateRequest()
		req.SASLAuthBytes = token
		resp := c.ask(req, 2).(*kmsg.SASLAuthenticateResponse)
		if resp.ErrorCode != 0 {
			return resp.ErrorCode, 0
		}
		life = time.Duration(resp.SessionLifetimeMillis) * time.Millisecond
		done, token, err = session.Challenge(resp.SASLAuthBytes)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return 0, life
}

// tokenLogins are the ways in which Kafka's clients log in with a delegation token.
func tokenLogins(token *kmsg.CreateDelegationTokenResponse) []sasl.Mechanism {
	login := scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}
	return []sasl.Mechanism{login.AsSha256Mechanism(), login.AsSha512Mechanism()}
}

// createToken requests a token, on behalf of owner if one is given, and allows other users to renew it.
func (c *rawConn) createToken(version int16, life time.Duration, owner string, renewers ...string) *kmsg.CreateDelegationTokenResponse {
	c.t.Helper()
	req := kmsg.NewPtrCreateDelegationTokenRequest()
	req.MaxLifetimeMillis = life.Milliseconds()
	user := "User"
	if owner != "" {
		req.OwnerPrincipalType, req.OwnerPrincipalName = &user, &owner
	}
	for _, name := range renewers {
		req.Renewers = append(req.Renewers, kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: user, PrincipalName: name})
	}
	return c.ask(req, version).(*kmsg.CreateDelegationTokenResponse)
}

func (c *rawConn) renewToken(version int16, hmac []byte) *kmsg.RenewDelegationTokenResponse {
	return c.ask(&kmsg.RenewDelegationTokenRequest{HMAC: hmac, RenewTimeMillis: -1}, version).(*kmsg.RenewDelegationTokenResponse)
}

func (c *rawConn) expireToken(version int16, hmac []byte, in int64) *kmsg.ExpireDelegationTokenResponse {
	return c.ask(&kmsg.ExpireDelegationTokenRequest{HMAC: hmac, ExpiryPeriodMillis: in}, version).(*kmsg.ExpireDelegationTokenResponse)
}

func (c *rawConn) describeTokens(version int16, owners ...string) *kmsg.DescribeDelegationTokenResponse {
	req := kmsg.NewPtrDescribeDelegationTokenRequest()
	for _, name := range owners {
		req.Owners = append(req.Owners, kmsg.DescribeDelegationTokenRequestOwner{PrincipalType: "User", PrincipalName: name})
	}
	return c.ask(req, version).(*kmsg.DescribeDelegationTokenResponse)
}

// TestDelegationTokens checks that a token authenticates as its owner until it expires, and cannot manage tokens.
func TestDelegationTokens(t *testing.T) {
	n := enforcing(t)
	n.allow(kafka.Right{Operation: acl.Describe, Kind: acl.Topic})
	alice := n.login("alice")
	for version := range int16(4) {
		token := alice.createToken(version, time.Hour, "")
		if token.ErrorCode != 0 || token.PrincipalName != "alice" || token.MaxTimestamp-token.IssueTimestamp != time.Hour.Milliseconds() || token.ExpiryTimestamp != token.MaxTimestamp {
			t.Fatalf("v%d: %+v", version, token)
		}
		for _, login := range tokenLogins(token) {
			c := n.raw()
			if code, life := c.saslLogin(login); code != 0 || life <= 59*time.Minute*9/10 || life > time.Hour { // told up to a tenth early
				t.Fatalf("%s: code %d, for %v", login.Name(), code, life)
			}
			if topics := c.ask(kmsg.NewPtrMetadataRequest(), 9).(*kmsg.MetadataResponse).Topics; len(topics) != 1 {
				t.Errorf("alice sees %d topics with her token", len(topics))
			}
			if code := c.createToken(version, 0, "").ErrorCode; code != kerr.DelegationTokenRequestNotAllowed.Code {
				t.Errorf("a token makes another: code %d", code)
			}
			if code := c.renewToken(min(version, 2), token.HMAC).ErrorCode; code != kerr.DelegationTokenRequestNotAllowed.Code {
				t.Errorf("a token renews itself: code %d", code)
			}
		}
		if code := alice.expireToken(min(version, 2), token.HMAC, -1).ErrorCode; code != 0 {
			t.Errorf("alice ends her token: code %d", code)
		}
		if code, _ := n.raw().saslLogin(tokenLogins(token)[0]); code != kerr.SaslAuthenticationFailed.Code {
			t.Errorf("a token that was ended: code %d", code)
		}
	}
	if code := n.raw().createToken(3, 0, "alice").ErrorCode; code != kerr.DelegationTokenRequestNotAllowed.Code {
		t.Errorf("without a login: code %d", code)
	}
	if code := n.raw().describeTokens(3).ErrorCode; code != kerr.DelegationTokenRequestNotAllowed.Code {
		t.Errorf("without a login: code %d", code)
	}
}

// TestTokensOfOthers checks that permissions and renewers work as in Apache Kafka.
func TestTokensOfOthers(t *testing.T) {
	n := enforcing(t)
	n.addUser("bob", "right")
	n.addUser("root", "right")
	alice, bob := n.login("alice"), n.login("bob")
	if code := alice.createToken(3, 0, "bob").ErrorCode; code != kerr.DelegationTokenAuthorizationFailed.Code {
		t.Errorf("a token for bob without a right: code %d", code)
	}
	n.allow(kafka.Right{Operation: acl.CreateTokens, Kind: acl.User})
	if code := alice.createToken(3, 0, "root").ErrorCode; code != kerr.DelegationTokenAuthorizationFailed.Code {
		t.Errorf("a token for a super user: code %d", code)
	}
	token := alice.createToken(3, 0, "bob", "carol")
	if token.ErrorCode != 0 || token.PrincipalName != "bob" || token.TokenRequesterPrincipalName != "alice" {
		t.Fatalf("%+v", token)
	}
	if token.MaxTimestamp-token.IssueTimestamp != 7*24*time.Hour.Milliseconds() || token.ExpiryTimestamp-token.IssueTimestamp != 24*time.Hour.Milliseconds() {
		t.Errorf("the defaults are those of Kafka: %+v", token)
	}
	n.addUser("carol", "right")
	n.addUser("dave", "right")
	for name, c := range map[string]*rawConn{"alice": alice, "bob": bob, "carol": n.login("carol")} {
		if code := c.renewToken(2, token.HMAC).ErrorCode; code != 0 {
			t.Errorf("%s renews: code %d", name, code)
		}
		if found := c.describeTokens(3).TokenDetails; len(found) != 1 || found[0].TokenID != token.TokenID || len(found[0].HMAC) != 0 || found[0].Renewers[0].PrincipalName != "carol" {
			t.Errorf("%s sees %+v", name, found)
		}
	}
	dave := n.login("dave")
	if code := dave.renewToken(2, token.HMAC).ErrorCode; code != kerr.DelegationTokenOwnerMismatch.Code || len(dave.describeTokens(3).TokenDetails) != 0 {
		t.Errorf("a stranger renews: code %d", code)
	}
	if code := bob.renewToken(2, []byte("nonsense")).ErrorCode; code != kerr.DelegationTokenNotFound.Code {
		t.Errorf("nonsense: code %d", code)
	}
	if len(bob.describeTokens(3, "bob").TokenDetails) != 1 || len(bob.describeTokens(3, "alice").TokenDetails) != 0 {
		t.Error("owners are no filter")
	}
	byToken := n.raw()
	if code, _ := byToken.saslLogin(tokenLogins(token)[1]); code != 0 {
		t.Fatal(code)
	}
	n.alterUsers(nil, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: "bob", Mechanism: 1})
	for how, c := range map[string]*rawConn{"a password": bob, "a token": byToken} {
		c.send(kmsg.NewPtrMetadataRequest(), 5)
		if !c.closed() {
			t.Errorf("a connection by %s outlives its user", how)
		}
	}
	if code, _ := n.raw().saslLogin(tokenLogins(token)[0]); code != kerr.SaslAuthenticationFailed.Code {
		t.Errorf("a token after the end of its user: code %d", code)
	}
}

// TestTokensExpire checks that connections close when their token expires, and that the token is removed from the
// metadata.
func TestTokensExpire(t *testing.T) {
	var ahead atomic.Int64 // of the node's clock; a session ends by the real one
	n := &testNode{t: t, dir: t.TempDir(), options: Options{
		Config: map[string]string{"delegation.token.expiry.check.interval.ms": "10"},
		Now:    func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) },
	}}
	ahead.Store(int64(-time.Hour))
	n.start()
	n.addUser("alice", "right")
	alice := n.login("alice")
	token := alice.createToken(3, 30*time.Minute, "")
	c := n.raw()
	if code, _ := c.saslLogin(tokenLogins(token)[0]); code != 0 {
		t.Fatal(code)
	}
	c.send(kmsg.NewPtrMetadataRequest(), 5)
	if !c.closed() {
		t.Error("a connection outlives its token")
	}
	ahead.Store(0)
	if code, _ := n.raw().saslLogin(tokenLogins(token)[0]); code != kerr.SaslAuthenticationFailed.Code {
		t.Errorf("an expired token: code %d", code)
	}
	until(t, "the metadata forget an expired token", func() bool { _, there := n.b.meta.Image().Token("", token.TokenID); return !there })
}

func dialLocally(t *testing.T, n *testNode) net.Conn {
	t.Helper()
	conn, err := localsocket.Dial(t.Context(), filepath.Join(n.dir, LocalSocket))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// TestTheOwnerOfTheDirectoryIsAdministrator includes a node that requires neither authentication nor TLS.
func TestTheOwnerOfTheDirectoryIsAdministrator(t *testing.T) {
	n := startNode(t, map[string]string{"chronik.security": "enforcing", "super.users": "User:root"})
	locally := &rawConn{t: t, conn: dialLocally(t, n)}
	meant := kmsg.NewPtrApiVersionsRequest() // for example for the controller, which clients look up
	meant.ClientSoftwareName, meant.ClientSoftwareVersion, meant.NodeID = "kgo", "1", n.b.nodeID+1
	cluster := n.b.meta.Image().ClusterID().String()
	meant.ClusterID = &cluster
	if locally.ask(meant, 5).(*kmsg.ApiVersionsResponse).ErrorCode != 0 {
		t.Error("the local socket does not stand for other nodes")
	}
	if codes := locally.alterUsers([]kmsg.AlterUserSCRAMCredentialsRequestUpsertion{credential("alice", "right", 4096)}); codes["alice"] != 0 {
		t.Fatalf("a user made by the local socket: %v", codes)
	}
	if token := locally.createToken(3, 0, ""); token.ErrorCode != kerr.DelegationTokenAuthorizationFailed.Code {
		t.Errorf("a token for nobody who could log in: code %d", token.ErrorCode)
	}
	if code, _ := n.raw().saslLogin(tokenLogins(locally.createToken(3, 0, "alice"))[1]); code != 0 {
		t.Errorf("a token that the administrator made: code %d", code)
	}
}
