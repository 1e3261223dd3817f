package objstore

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/chronik-stream/chronik/internal/deadline"
)

const (
	// patience is how long a request may make no progress. It includes the time that a store takes to acknowledge the
	// last bytes of an upload.
	patience = 20 * time.Second
	// attempts are few, because most callers try again by themselves. persistentAttempts span about a minute.
	attempts, persistentAttempts = 3, 10
	backoff, maxBackoff          = 500 * time.Millisecond, 10 * time.Second
	// idleConnections is about what a cold search uses at once.
	idleConnections = 64
)

type persistentKey struct{}

// Persistent returns a context whose requests outlast a short outage of a bucket. It is for long work that a failure ends.
func Persistent(ctx context.Context) context.Context {
	return context.WithValue(ctx, persistentKey{}, true)
}

// mayRetry waits before another attempt, if there is to be one. The jitter keeps nodes that a store has throttled apart.
func (b *bucket) mayRetry(ctx context.Context, attempt int) bool {
	if attempt >= persistentAttempts || attempt >= attempts && ctx.Value(persistentKey{}) == nil {
		return false
	}
	wait := min(b.backoff<<(attempt-1), maxBackoff)
	return deadline.Sleep(ctx, wait*3/4+rand.N(wait/2)) == nil
}

// bucket is a prefix in an S3 bucket. It sends each object with one plain PUT: multipart uploads leave hidden parts
// behind, and streaming signatures and trailing checksums are missing from many compatible stores.
type bucket struct {
	client            *minio.Core
	credentials       *credentials.Credentials
	name, prefix      string // the prefix is empty or ends in a slash
	location          string
	patience, backoff time.Duration
}

func openBucket(location string) (Store, error) {
	u, err := url.Parse(location)
	if err != nil || u.User != nil { // the error would quote the URL, which may hold a secret
		return nil, errors.New("want s3://BUCKET/PREFIX?endpoint=URL&region=NAME, with credentials in the environment")
	}
	if err := s3utils.CheckValidBucketName(u.Host); err != nil {
		return nil, fmt.Errorf("bucket %q: %w", u.Host, err)
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, errors.New("the parameters of the s3:// URL are malformed")
	}
	for name := range query {
		if name != "endpoint" && name != "region" && name != "credentials" && name != "addressing" {
			return nil, fmt.Errorf("unknown parameter %.40q: there are endpoint, region, credentials and addressing", name)
		}
	}
	b := &bucket{name: u.Host, location: location, patience: patience, backoff: backoff}
	if prefix := strings.Trim(u.Path, "/"); prefix != "" {
		b.prefix = prefix + "/"
	}
	return b, b.connect(query)
}

func (b *bucket) connect(query url.Values) (err error) {
	endpoint, err := url.Parse(cmp.Or(query.Get("endpoint"), os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"),
		"https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.User != nil ||
		strings.Trim(endpoint.Path, "/") != "" {
		return errors.New("the endpoint must be https://HOST[:PORT] or http://HOST[:PORT], without a path or credentials")
	}
	switch query.Get("credentials") {
	case "":
		b.credentials = credentials.NewChainCredentials([]credentials.Provider{
			&credentials.EnvAWS{}, &credentials.FileAWSCredentials{},
		})
	case "iam":
		b.credentials = credentials.NewIAM("")
	default:
		return errors.New("the parameter credentials must be iam, or be left out")
	}
	lookup, known := map[string]minio.BucketLookupType{
		"": minio.BucketLookupAuto, "path": minio.BucketLookupPath, "virtual": minio.BucketLookupDNS,
	}[query.Get("addressing")]
	if !known {
		return errors.New("the parameter addressing must be path or virtual, or be left out")
	}
	secure := endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return err
	}
	transport.MaxIdleConnsPerHost = idleConnections
	b.client, err = minio.NewCore(endpoint.Host, &minio.Options{
		Creds: b.credentials, Secure: secure, Transport: onlyS3{transport}, BucketLookup: lookup, MaxRetries: 1,
		Region: cmp.Or(query.Get("region"), os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"),
			s3utils.GetRegionFromURL(*endpoint), "us-east-1"),
	})
	return err
}

func (b *bucket) String() string { return b.location }

// do makes a request, and repeats it while another attempt may help. The request calls stop when it is done with ctx.
func (b *bucket) do(ctx context.Context, act, key string, request func(ctx context.Context, progress, stop func()) error) error {
	err := b.checkCredentials()
	for attempt := 1; err == nil; attempt++ {
		watched, progress, stop := watch(ctx, b.patience)
		err = request(watched, progress, stop)
		if err == nil {
			return nil
		}
		if cause := context.Cause(watched); cause != nil && !errors.Is(cause, context.Canceled) {
			err = cause
		}
		stop()
		if isTransient(err) && b.mayRetry(ctx, attempt) {
			err = nil
		} else if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
	}
	return b.failure(act, key, explain(err))
}

func (b *bucket) failure(act, key string, err error) error {
	return fmt.Errorf("%s s3://%s/%s%s at %s: %w", act, b.name, b.prefix, key, b.client.EndpointURL(), err)
}

// checkCredentials prevents anonymous requests, whose rejection would not say what is missing.
func (b *bucket) checkCredentials() error {
	found, err := b.credentials.GetWithContext(&credentials.CredContext{Client: &http.Client{Timeout: b.patience}})
	if err == nil && (found.AccessKeyID == "" || found.SecretAccessKey == "") {
		return errors.New("no credentials: set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check that " +
			"AWS_SHARED_CREDENTIALS_FILE can be read and has the profile that AWS_PROFILE names")
	}
	return err
}

func isTransient(err error) bool {
	response := minio.ToErrorResponse(err)
	return response.StatusCode == 0 || response.StatusCode >= 500 || response.StatusCode == http.StatusTooManyRequests ||
		response.StatusCode == http.StatusRequestTimeout ||
		slices.Contains([]string{"RequestTimeout", "BadDigest", "OperationAborted"}, response.Code)
}

func explain(err error) error {
	switch response := minio.ToErrorResponse(err); {
	case response.Code == minio.NoSuchKey:
		return ErrNotFound
	case response.Code == minio.NoSuchBucket:
		return errors.New("the bucket does not exist: create it first")
	case response.StatusCode/100 == 3:
		return fmt.Errorf("the store redirects the request (%s): set region=%s or another endpoint", response.Code,
			cmp.Or(response.Region, "NAME"))
	case response.StatusCode == http.StatusForbidden:
		return fmt.Errorf("%s: %w Check the credentials, the region, the clock and the bucket's policy", response.Code, err)
	case response.Code != "":
		return fmt.Errorf("%s: %w", response.Code, err)
	}
	return err
}

func (b *bucket) Put(ctx context.Context, key string, body Body) error {
	sum := base64.StdEncoding.EncodeToString(body.MD5[:])
	return b.do(ctx, "write", key, func(ctx context.Context, progress, stop func()) error {
		defer stop()
		content := &watchedReader{ctx, body.Open(), progress}
		_, err := b.client.PutObject(ctx, b.name, b.prefix+key, content, body.Size, sum, "",
			minio.PutObjectOptions{DisableContentSha256: true})
		return err
	})
}

func (b *bucket) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	return b.download(ctx, key, 0, toTheEnd)
}

func (b *bucket) GetRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	return b.download(ctx, key, offset, offset+length)
}

// List continues after the last key if a request fails, for as long as that gets further.
func (b *bucket) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		options := minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}
		list := func(ctx context.Context, progress, stop func()) error {
			defer stop()
			for o := range b.client.ListObjectsIter(ctx, b.name, options) {
				if o.Err != nil {
					return o.Err
				}
				isFolder := strings.HasSuffix(o.Key, "/")
				if !isFolder && !yield(Object{strings.TrimPrefix(o.Key, b.prefix), o.Size}, nil) {
					return nil
				}
				options.StartAfter = o.Key
				progress()
			}
			return ctx.Err() // the iterator ends silently with its context
		}
		for {
			before := options.StartAfter
			if err := b.do(ctx, "list", prefix, list); err == nil {
				return
			} else if options.StartAfter == before || ctx.Err() != nil {
				yield(Object{}, err)
				return
			}
		}
	}
}

func (b *bucket) Delete(ctx context.Context, key string) error {
	err := b.do(ctx, "delete", key, func(ctx context.Context, _, stop func()) error {
		defer stop()
		return b.client.RemoveObject(ctx, b.name, b.prefix+key, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}
