package objstore

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// rereadCredentials is how often credentials without an expiry are read again, because a file can be rotated.
	rereadCredentials = time.Minute
	// refreshRetry is the pause between two attempts to refresh credentials that are still valid.
	refreshRetry = 10 * time.Second
)

// keys holds the credentials of a bucket. They are refreshed before they expire, and the old ones stay in use while that
// fails. Signing uses the cached credentials, so it never waits for the network.
type keys struct {
	source  credentials.Provider
	missing string        // the advice if the source has none
	turn    chan struct{} // has a token while the source is asked

	mu        sync.Mutex // guards the fields below
	current   credentials.Value
	refreshAt time.Time
}

func newKeys(query url.Values) (*keys, error) {
	k := &keys{turn: make(chan struct{}, 1)}
	switch kind, profile := query.Get("credentials"), query.Get("profile"); {
	case kind == "iam" && profile == "":
		k.source, k.missing = &credentials.IAM{Region: query.Get("region")}, "the role of the instance or pod has none"
	case kind != "":
		return nil, errors.New("the parameter credentials must be iam, without a profile, or be left out")
	case profile != "":
		k.source = &credentials.FileAWSCredentials{Profile: profile}
		k.missing = "check that AWS_SHARED_CREDENTIALS_FILE can be read, and that the profile which the location names has an access key; role_arn is not supported"
	default:
		k.source = &credentials.Chain{Providers: []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}}}
		k.missing = "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check that AWS_SHARED_CREDENTIALS_FILE can be " +
			"read and has the profile that AWS_PROFILE names. For the role of an instance or pod, add credentials=iam"
	}
	return k, nil
}

// errNoCredentials prevents anonymous requests, whose rejection would not say what is missing.
var errNoCredentials = errors.New("no credentials")

// refresh returns nil if there are credentials that have not expired.
func (k *keys) refresh(ctx context.Context) error {
	usable, fresh := k.status()
	if fresh || usable && len(k.turn) > 0 {
		return nil
	}
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	usable, fresh = k.status()
	if fresh {
		return nil
	}
	next, err := k.source.RetrieveWithCredContext(&credentials.CredContext{Client: &http.Client{Timeout: patience / 4}})
	if _, remote := k.source.(*credentials.IAM); err != nil && remote {
		err = fmt.Errorf("get the credentials of the role: %w", err)
	} else if err != nil || next.AccessKeyID == "" || next.SecretAccessKey == "" {
		err = fmt.Errorf("%w: %s", errNoCredentials, k.missing) // the error of a parser could quote a secret
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case err == nil && next.Expiration.IsZero():
		k.current, k.refreshAt = next, time.Now().Add(rereadCredentials)
	case err == nil:
		k.current, k.refreshAt = next, time.Now().Add(time.Until(next.Expiration)/2)
	case usable:
		k.refreshAt = time.Now().Add(refreshRetry)
	default:
		return err
	}
	return nil
}

func (k *keys) status() (usable, fresh bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now, expiry := time.Now(), k.current.Expiration
	usable = k.current.AccessKeyID != "" && (expiry.IsZero() || now.Before(expiry))
	return usable, usable && now.Before(k.refreshAt)
}

// rejected makes the next request refresh the credentials.
func (k *keys) rejected() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.refreshAt = time.Time{}
}

// Retrieve implements credentials.Provider.
func (k *keys) Retrieve() (credentials.Value, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.current, nil
}

// RetrieveWithCredContext implements credentials.Provider.
func (k *keys) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return k.Retrieve()
}

// IsExpired keeps the client from caching.
func (*keys) IsExpired() bool { return true }
