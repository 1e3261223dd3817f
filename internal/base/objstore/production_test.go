package objstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// The mocks here follow the providers' documentation. None of the tests reaches a provider.

func refuse(w http.ResponseWriter, status int, code, message string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

// reopen adds parameters to the location of a bucket.
func reopen(t *testing.T, b *bucket, parameters string) *bucket {
	store, err := Open(b.location + parameters)
	testutil.Must(t, err)
	store.(*bucket).backoff = time.Millisecond
	return store.(*bucket)
}

func TestHeadersOfAnUpload(t *testing.T) {
	var got atomic.Value
	b, _ := serving(t, func(_ int32, _ http.ResponseWriter, r *http.Request) {
		got.Store(fmt.Sprint(r.Header["X-Amz-Server-Side-Encryption"], r.Header["X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"],
			r.Header["X-Amz-Storage-Class"], r.Header.Get("Content-Md5") != ""))
	})
	for parameters, want := range map[string]string{
		"":                           "[] [] [] true",
		"&sse=AES256":                "[AES256] [] [] true",
		"&sse=aws:kms":               "[aws:kms] [] [] true",
		"&kms-key-id=alias/k":        "[aws:kms] [alias/k] [] true",
		"&storage-class=standard_ia": "[] [] [STANDARD_IA] true",
	} {
		testutil.Must(t, reopen(t, b, parameters).Put(t.Context(), "key", Bytes(nil)))
		if got.Load() != want {
			t.Errorf("%q: %s, want %s", parameters, got.Load(), want)
		}
	}
}

func TestRejectionsNameTheirCause(t *testing.T) {
	for _, c := range []struct {
		status        int
		code, message string
		want          error
	}{
		{403, "InvalidObjectState", "The operation is not valid for the object's storage class", ErrArchived},
		{403, "RetentionPolicyNotMet", "Object is subject to the bucket's retention policy", ErrLocked},
		{403, "ObjectLockedByBucketPolicy", "The object is locked by the bucket policy", ErrLocked},
		{403, "AccessDenied", "Access Denied because object protected by object lock.", ErrLocked},
		{400, "InvalidRequest", "Object is WORM protected and cannot be overwritten", ErrLocked},
		{403, "AccessDenied", "Access Denied", nil},
		{403, "AccessDenied", "User is not authorized to perform s3:DeleteObject on arn:aws:s3:::chronik-objectlock", nil},
		{400, "KMS.DisabledException", "The key is disabled.", nil},
	} {
		b, _ := serving(t, func(_ int32, w http.ResponseWriter, _ *http.Request) { refuse(w, c.status, c.code, c.message) })
		for act, err := range use(t.Context(), b) {
			if c.want != nil && !errors.Is(err, c.want) || c.want == nil && (IsLost(err) || errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), "Check")) {
				t.Errorf("%s with %s: %v", act, c.code, err)
			}
		}
	}
}

// The first response is lost, and the bucket does not let the second attempt replace the object.
func TestARepeatedUploadToALockedBucket(t *testing.T) {
	for stored, succeeds := range map[string]bool{"content": true, "another": false} {
		b, _ := serving(t, func(n int32, w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			switch {
			case n == 1:
				w.WriteHeader(http.StatusBadGateway)
			case r.Method == http.MethodPut:
				refuse(w, http.StatusForbidden, "RetentionPolicyNotMet", "")
			default:
				w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
				fmt.Fprint(w, stored)
			}
		})
		if err := b.Put(t.Context(), "key", Bytes([]byte("content"))); (err == nil) != succeeds {
			t.Errorf("the bucket has %q: %v", stored, err)
		}
	}
}

// A presigned URL shows the host without a request.
func TestAmazonHosts(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_USE_DUALSTACK_ENDPOINT"} {
		t.Setenv(name, "")
	}
	for endpoint, want := range map[string]string{
		"": "bucket.s3.eu-west-1.amazonaws.com",
		"https://s3.dualstack.eu-west-1.amazonaws.com":                  "bucket.s3.dualstack.eu-west-1.amazonaws.com",
		"https://bucket.vpce-1a2b-3c4d.s3.eu-west-1.vpce.amazonaws.com": "bucket.vpce-1a2b-3c4d.s3.eu-west-1.vpce.amazonaws.com",
	} {
		store, err := Open("s3://bucket?region=eu-west-1&endpoint=" + endpoint)
		testutil.Must(t, err)
		b := store.(*bucket)
		testutil.Must(t, b.keys.refresh(t.Context()))
		u, err := b.client.PresignedGetObject(t.Context(), "bucket", "key", time.Minute, nil)
		if err != nil || !strings.HasSuffix(u.Host, want) {
			t.Errorf("%q: %v, %v", endpoint, u, err)
		}
	}
}

// signedBy returns a bucket, and the access key of its last request.
func signedBy(t *testing.T, parameters string) (*bucket, func() string) {
	var key atomic.Value
	b, _ := serving(t, func(_ int32, w http.ResponseWriter, r *http.Request) {
		_, rest, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		name, _, _ := strings.Cut(rest, "/")
		key.Store(name)
		if name == "revoked" {
			refuse(w, http.StatusForbidden, "InvalidAccessKeyId", "")
		}
	})
	b = reopen(t, b, parameters)
	return b, func() string {
		if err := b.Put(t.Context(), "key", Bytes(nil)); err != nil {
			return err.Error()
		}
		return key.Load().(string)
	}
}

func TestCredentialsOfARoleAreRefreshed(t *testing.T) {
	var requests, failures atomic.Int32
	role := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if failures.Add(-1) >= 0 {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		_ = json.NewEncoder(w).Encode(map[string]any{
			"AccessKeyId": fmt.Sprint("role", requests.Add(1)), "SecretAccessKey": "s", "Token": "t", "Expiration": time.Now().Add(time.Hour),
		})
	}))
	defer role.Close()
	for _, name := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", role.URL)
	b, put := signedBy(t, "&credentials=iam")
	expect := func(when string, failing int32, want string) {
		t.Helper()
		failures.Store(failing)
		if got := put(); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", when, got, want)
		}
	}
	expect("the first attempt fails", 1, "role1")
	expect("they are fresh", 0, "role1")
	b.keys.refreshAt = time.Now()
	expect("the refresh fails", 100, "role1")
	b.keys.refreshAt = time.Now()
	expect("the refresh works", 0, "role2")
	b.keys.current.Expiration = time.Now()
	expect("they have expired", 100, "get the credentials of the role")
	expect("the role is back", 0, "role3")
}

func TestAProfileIsReadAgain(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	write := func(key string) {
		testutil.Must(t, os.WriteFile(file, []byte("[backups]\naws_access_key_id="+key+"\naws_secret_access_key=hunter2\n"), 0o600))
	}
	_, put := signedBy(t, "&profile=backups")
	got := []string{put()}
	write("revoked")
	got = append(got, put())
	write("rotated")
	got = append(got, put())
	if !strings.Contains(got[0], "no credentials") || !strings.Contains(got[1], "InvalidAccessKeyId") || got[2] != "rotated" {
		t.Errorf("%q", got)
	}
}

func TestEmptyPagesAreProgress(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		const pages = 12
		b, _ := serving(t, func(n int32, w http.ResponseWriter, r *http.Request) {
			page, _ := strconv.Atoi(r.URL.Query().Get("continuation-token")) // 0 for the first
			if page == pages {
				fmt.Fprint(w, "<ListBucketResult><Contents><Key>a/key</Key></Contents></ListBucketResult>")
				return
			}
			time.Sleep(100 * time.Millisecond)
			if !stuck || page == 0 {
				page++
			}
			fmt.Fprintf(w, "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>%d</NextContinuationToken></ListBucketResult>", page)
		})
		b.patience = time.Second
		if sizes, err := Sizes(t.Context(), b, "a/"); (err != nil) != stuck || !stuck && len(sizes) != 1 {
			t.Errorf("with a token that repeats (%v): %v, %v", stuck, sizes, err)
		}
	}
}

func TestVersionsAreNoticed(t *testing.T) {
	for _, c := range []struct {
		status, versionID string // without a status, the credentials may not ask for it
		want              bool
	}{{"<Status>Enabled</Status>", "", true}, {"<Status>Suspended</Status>", "null", true}, {" ", "null", false}, {"", "v1", true}, {"", "", false}} {
		b, _ := serving(t, func(_ int32, w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodPut:
				w.Header().Set("X-Amz-Version-Id", c.versionID)
			case c.status == "":
				refuse(w, http.StatusForbidden, "AccessDenied", "Access Denied")
			default:
				fmt.Fprintf(w, "<VersioningConfiguration>%s</VersioningConfiguration>", c.status)
			}
		})
		testutil.Must(t, b.Put(t.Context(), "key", Bytes(nil)))
		if got := KeepsVersions(t.Context(), b); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
