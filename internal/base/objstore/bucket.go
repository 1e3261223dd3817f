package objstore

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const (
	// patience is how long a request may go without progress. That includes the time that a store takes to acknowledge
	// an upload.
	patience = 20 * time.Second
	// attempts is low, because most callers retry by themselves. persistentAttempts span about a minute.
	attempts, persistentAttempts = 3, 10
	backoff, maxBackoff          = 500 * time.Millisecond, 10 * time.Second
	// idleConnections is about what a cold search uses at once.
	idleConnections = 64
)

type persistentKey struct{}

// Persistent returns a context whose requests survive a short outage of a bucket. Use it for long work that a single
// failure would end.
func Persistent(ctx context.Context) context.Context {
	return context.WithValue(ctx, persistentKey{}, true)
}

// mayRetry reports whether to retry, and waits first. The jitter keeps throttled nodes from retrying at the same time.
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
	keys              *keys
	put               minio.PutObjectOptions
	name, prefix      string // the prefix is empty or ends in a slash
	location          string
	patience, backoff time.Duration
	versioned         atomic.Bool // a response has had a version id
}

func (b *bucket) String() string { return b.location }

// do makes a request, and repeats it while another attempt may help. The request calls stop when it is done with ctx.
func (b *bucket) do(ctx context.Context, act, key string, request func(ctx context.Context, progress, stop func()) error) error {
	for attempt := 1; ; attempt++ {
		err := b.keys.refresh(ctx)
		if err == nil {
			err = b.attempt(ctx, request)
		}
		if err == nil {
			return nil
		}
		if status := minio.ToErrorResponse(err).StatusCode; status == http.StatusForbidden || status == http.StatusBadRequest {
			b.keys.rejected()
		}
		if !isTransient(err) || !b.mayRetry(ctx, attempt) {
			return b.failure(act, key, explain(cmp.Or(context.Cause(ctx), err)))
		}
	}
}

func (b *bucket) attempt(ctx context.Context, request func(ctx context.Context, progress, stop func()) error) error {
	watched, progress, stop := watch(ctx, b.patience)
	err := request(watched, progress, stop)
	if err == nil {
		return nil
	}
	defer stop()
	if cause := context.Cause(watched); cause != nil && !errors.Is(cause, context.Canceled) {
		return cause
	}
	return err
}

func (b *bucket) failure(act, key string, err error) error {
	return fmt.Errorf("%s s3://%s/%s%s at %s: %w", act, b.name, b.prefix, key, b.client.EndpointURL(), err)
}

func isTransient(err error) bool {
	response := minio.ToErrorResponse(err)
	return response.StatusCode == 0 && !errors.Is(err, errNoCredentials) || response.StatusCode >= 500 || response.StatusCode == http.StatusTooManyRequests ||
		response.StatusCode == http.StatusRequestTimeout ||
		slices.Contains([]string{"RequestTimeout", "BadDigest", "OperationAborted", "ExpiredToken", "ThrottlingException", "KMS.ThrottlingException"}, response.Code)
}

// lockPattern matches how Google Cloud Storage, Cloudflare R2, Amazon S3 and MinIO reject a change of a retained object,
// as "CODE MESSAGE". A permission error quotes the names of the bucket and the role, so one word of a message proves nothing.
var lockPattern = regexp.MustCompile(`(?i)^(RetentionPolicyNotMet|ObjectUnderActiveHold|ObjectLocked)|protected by object lock|WORM protected`)

func explain(err error) error {
	switch response := minio.ToErrorResponse(err); {
	case response.Code == minio.NoSuchKey:
		return ErrNotFound
	case response.Code == "InvalidObjectState":
		return ErrArchived
	case lockPattern.MatchString(response.Code + " " + response.Message):
		return fmt.Errorf("%w (%s)", ErrLocked, response.Code)
	case strings.HasPrefix(response.Code, "KMS."):
		return fmt.Errorf("%s: %w Check kms-key-id, and that the key is enabled and the credentials may use it", response.Code, err)
	case response.Code == minio.NoSuchBucket:
		return errors.New("the bucket does not exist: create it first")
	case response.StatusCode/100 == 3:
		return fmt.Errorf("the store redirects the request (%s): set region=%s or another endpoint", response.Code,
			cmp.Or(response.Region, "NAME"))
	case response.StatusCode == http.StatusForbidden:
		return fmt.Errorf("%s: %w Check the credentials, the region, the clock and the bucket's policy, "+
			"which may require the parameter sse", response.Code, err)
	case response.Code != "":
		return fmt.Errorf("%s: %w", response.Code, err)
	}
	return err
}

// Put also succeeds if a retry is rejected because an earlier attempt, whose response was lost, has stored the object.
func (b *bucket) Put(ctx context.Context, key string, body Body) error {
	sum, tried := base64.StdEncoding.EncodeToString(body.MD5[:]), 0
	err := b.do(ctx, "write", key, func(ctx context.Context, progress, stop func()) error {
		defer stop()
		tried++
		_, err := b.client.PutObject(ctx, b.name, b.prefix+key, &watchedReader{ctx, body.Open(), progress}, body.Size, sum, "", b.put)
		return err
	})
	rejected, _ := errors.AsType[minio.ErrorResponse](err)
	if tried > 1 && (errors.Is(err, ErrLocked) || rejected.StatusCode/100 == 4) && b.has(ctx, key, body) {
		return nil
	}
	return err
}

func (b *bucket) has(ctx context.Context, key string, body Body) bool {
	content, err := b.Get(ctx, key)
	if err != nil {
		return false
	}
	defer content.Close()
	sum := md5.New()
	_, err = io.Copy(sum, content)
	return err == nil && [md5.Size]byte(sum.Sum(nil)) == body.MD5
}

func (b *bucket) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	return b.download(ctx, key, 0, toTheEnd)
}

func (b *bucket) GetRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	return b.download(ctx, key, offset, offset+length)
}

// List resumes after the last key if a request fails, for as long as it makes progress.
func (b *bucket) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		options := minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}
		list := func(ctx context.Context, progress, stop func()) error {
			defer stop()
			last := ""
			ctx = context.WithValue(ctx, pageKey{}, func(token string) {
				if token != last { // a store that repeats its token would never end
					last = token
					progress()
				}
			})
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

// KeepsVersions reports whether a store is known to keep the objects that are deleted. The credentials may not allow asking a
// bucket, so the responses to earlier requests count too.
func KeepsVersions(ctx context.Context, store Store) bool {
	b, ok := store.(*bucket)
	if !ok {
		return false
	}
	if b.versioned.Load() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, b.patience)
	defer cancel()
	if b.keys.refresh(ctx) != nil {
		return false
	}
	versioning, err := b.client.GetBucketVersioning(ctx, b.name)
	return err == nil && versioning.Status != "" // suspending it keeps the versions that exist
}

// ChargesForReads reports whether a store's storage class is only cheap for objects that are rarely read.
func ChargesForReads(store Store) bool {
	b, ok := store.(*bucket)
	return ok && !slices.Contains([]string{"", "STANDARD", "REDUCED_REDUNDANCY"}, b.put.StorageClass)
}
