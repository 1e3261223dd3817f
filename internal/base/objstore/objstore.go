// Package objstore stores immutable objects in an S3-compatible bucket or in a directory.
//
// An object appears whole or not at all, and is durable when Put returns. Nothing here relies on conditional writes,
// which not every store has.
package objstore

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"iter"
	"path/filepath"
	"regexp"
	"strings"
)

// Store is a set of objects. Keys are paths with slashes. Its methods may be called from any goroutine.
type Store interface {
	Put(ctx context.Context, key string, body Body) error
	// Get returns the content of an object, or ErrNotFound. The caller closes it.
	Get(ctx context.Context, key string) (io.ReadCloser, error)
	// GetRange is Get for length bytes from an offset on. The content ends early if the object does.
	GetRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error)
	// List yields the objects below a prefix that ends in a slash, in no order. An error ends the list.
	List(ctx context.Context, prefix string) iter.Seq2[Object, error]
	// Delete succeeds if the object does not exist.
	Delete(ctx context.Context, key string) error
	// String is the location. It holds no credentials.
	String() string
}

// Object is an entry of a list.
type Object struct {
	Key  string
	Size int64
}

// Body is the content of a new object. The store rejects it if it does not match Size and MD5.
type Body struct {
	Open func() io.Reader // is called again for each attempt
	Size int64
	MD5  [md5.Size]byte
}

// Bytes returns the Body that consists of b.
func Bytes(b []byte) Body {
	return Body{func() io.Reader { return bytes.NewReader(b) }, int64(len(b)), md5.Sum(b)}
}

// Errors about one object of a reachable store.
var (
	ErrNotFound = errors.New("the object does not exist")
	// ErrCorrupt is returned by callers, because only they know the checksums.
	ErrCorrupt  = errors.New("the object is corrupt")
	ErrArchived = errors.New("the object is archived: restore it from the archive with the provider's tools, and remove " +
		"the lifecycle rule that archives the prefix")
	// ErrLocked means that the bucket does not let the object be deleted yet.
	ErrLocked = errors.New("the bucket's retention policy protects the object")
)

// IsLost reports whether another attempt to read an object would not help.
func IsLost(err error) bool {
	return errors.Is(err, ErrNotFound) || errors.Is(err, ErrCorrupt) || errors.Is(err, ErrArchived)
}

// Source is the content of an object while it is decoded. It records a read error, so that the caller does not mistake a failed
// download for a corrupt object.
type Source struct {
	io.Reader
	Err error
}

func (s *Source) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if err != nil && err != io.EOF {
		s.Err = err
	}
	return n, err
}

// mistypedURL matches a malformed URL, which would otherwise become a directory on the node's own disk.
var mistypedURL = regexp.MustCompile(`(?i)^\s*(s3[an]?|gs|gcs|r2|az|abfss?|https?|file)(:|//)|^[^/]*:/|\?(endpoint|region)=`)

// Open returns the store at s3://BUCKET/PREFIX or in a directory. It makes no request, and creates nothing.
func Open(location string) (Store, error) {
	scheme, _, isURL := strings.Cut(location, "://")
	switch {
	case location == "":
		return nil, errors.New("the location is empty: give s3://BUCKET/PREFIX or a directory")
	case !isURL && mistypedURL.MatchString(location):
		return nil, errors.New("the location is neither s3://BUCKET/PREFIX nor a directory: check the colon and the slashes")
	case !isURL:
		root, err := filepath.Abs(location)
		if err != nil {
			return nil, err
		}
		return directory{root, mountOf(root, deviceOf)}, nil
	case strings.EqualFold(scheme, "s3"):
		return openBucket(location)
	}
	return nil, fmt.Errorf("%.20q is not supported: give s3://BUCKET/PREFIX?endpoint=URL or a directory", scheme+"://")
}

// Same reports whether two stores have the same location.
func Same(a, b Store) bool {
	place := func(s Store) string {
		if in, ok := s.(*bucket); ok {
			host := in.client.EndpointURL().Host
			if strings.HasSuffix(host, ".amazonaws.com") { // one bucket has many endpoints there
				host = "amazonaws.com"
			}
			return host + "/" + in.name + "/" + in.prefix
		}
		return s.String()
	}
	return place(a) == place(b)
}
