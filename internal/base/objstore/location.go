package objstore

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// parameters are those of an s3:// location.
var parameters = []string{"endpoint", "region", "credentials", "profile", "addressing", "sse", "kms-key-id", "storage-class"}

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
		if !slices.Contains(parameters, name) {
			return nil, fmt.Errorf("unknown parameter %.40q: there are %s", name, strings.Join(parameters, ", "))
		}
	}
	b := &bucket{name: u.Host, location: location, patience: patience, backoff: backoff}
	if prefix := strings.Trim(u.Path, "/"); prefix != "" {
		b.prefix = prefix + "/"
	}
	b.put, err = putOptions(query)
	if err == nil {
		b.keys, err = newKeys(query)
	}
	if err == nil {
		b.client, err = newClient(query, b.keys, &b.versioned)
	}
	if err != nil {
		return nil, err
	}
	return b, nil
}

func putOptions(query url.Values) (o minio.PutObjectOptions, err error) {
	o.DisableContentSha256, o.StorageClass = true, strings.ToUpper(query.Get("storage-class"))
	if o.StorageClass == "GLACIER" || o.StorageClass == "DEEP_ARCHIVE" {
		return o, errors.New("objects of that storage-class cannot be read without a restore request: use STANDARD_IA or GLACIER_IR")
	}
	switch kind, key := query.Get("sse"), query.Get("kms-key-id"); {
	case kind == "aws:kms", kind == "" && key != "":
		o.ServerSideEncryption, err = encrypt.NewSSEKMS(key, nil)
	case kind == "AES256" && key == "":
		o.ServerSideEncryption = encrypt.NewSSE()
	case kind != "":
		err = errors.New("the parameter sse must be AES256 or aws:kms, and only aws:kms takes a kms-key-id")
	}
	return o, err
}

func newClient(query url.Values, keys *keys, versioned *atomic.Bool) (*minio.Core, error) {
	endpoint, err := url.Parse(cmp.Or(query.Get("endpoint"), os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"),
		"https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.User != nil ||
		strings.Trim(endpoint.Path, "/") != "" {
		return nil, errors.New("the endpoint must be https://HOST[:PORT] or http://HOST[:PORT], without a path or credentials")
	}
	lookup, known := map[string]minio.BucketLookupType{
		"": minio.BucketLookupAuto, "path": minio.BucketLookupPath, "virtual": minio.BucketLookupDNS,
	}[query.Get("addressing")]
	if !known {
		return nil, errors.New("the parameter addressing must be path or virtual, or be left out")
	}
	secure := endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConnsPerHost = idleConnections
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds: credentials.New(keys), Secure: secure, Transport: onlyS3{transport, versioned}, BucketLookup: lookup, MaxRetries: 1,
		Region: cmp.Or(query.Get("region"), s3utils.GetRegionFromURL(*endpoint), os.Getenv("AWS_REGION"),
			os.Getenv("AWS_DEFAULT_REGION"), "us-east-1"),
	})
	if err != nil {
		return nil, err
	}
	// The client would replace Amazon's host by its dual-stack name, which the private DNS of a VPC endpoint need not cover.
	client.SetS3EnableDualstack(strings.Contains(endpoint.Host, ".dualstack.") || os.Getenv("AWS_USE_DUALSTACK_ENDPOINT") == "true")
	return client, nil
}
