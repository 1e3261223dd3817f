package objstore

import (
	"bufio"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
)

// onlyS3 rejects responses from proxies and web servers that minio-go would mistake for S3 responses. It takes any 404
// for a missing object, any 200 for a stored one, and any XML for an empty listing. Chronik deletes data based on each.
// It also passes on what minio-go hides: empty pages of a listing, and the version ids of objects.
type onlyS3 struct {
	http.RoundTripper
	versioned *atomic.Bool
}

// pageKey is the context key of a func(token string), which is called for each page of a listing.
type pageKey struct{}

func (t onlyS3) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if err := checkResponse(r, response); err != nil {
		_ = response.Body.Close() // it was only read
		return nil, err
	}
	if id := response.Header.Get("X-Amz-Version-Id"); id != "" && id != "null" {
		t.versioned.Store(true)
	}
	if page, ok := r.Context().Value(pageKey{}).(func(string)); ok {
		page(r.URL.Query().Get("continuation-token"))
	}
	return response, nil
}

type readCloser struct {
	io.Reader
	io.Closer
}

func checkResponse(r *http.Request, response *http.Response) error {
	foreign := false
	first, _, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("Range"), "bytes="), "-")
	switch {
	case response.StatusCode == http.StatusNotFound:
		body, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
		err = errors.Join(err, response.Body.Close())
		if err != nil {
			return err
		}
		var decoded minio.ErrorResponse
		response.Body, foreign = io.NopCloser(bytes.NewReader(body)), xml.Unmarshal(body, &decoded) != nil || decoded.Code == ""
	case response.StatusCode/100 != 2:
	case strings.HasPrefix(response.Header.Get("Content-Type"), "text/html") && response.ContentLength != 0:
		foreign = true // some stores give an empty response this type
	case r.URL.Query().Has("list-type"):
		body := bufio.NewReader(response.Body)
		start, err := body.Peek(1 << 10)
		if err != nil && err != io.EOF {
			return err
		}
		response.Body, foreign = readCloser{body, response.Body}, !bytes.Contains(start, []byte("<ListBucketResult"))
	case r.Method == http.MethodGet && response.ProtoMajor == 1 && response.ContentLength < 0 && len(response.TransferEncoding) == 0:
		return errors.New("the store, or a proxy before it, sends no Content-Length, so a broken download would look like corruption")
	case first != "" && first != "0" && !strings.HasPrefix(response.Header.Get("Content-Range"), "bytes "+first+"-"):
		// The status code is not reliable, because rclone sends a range with 200.
		return errors.New("the store, or a proxy before it, ignores the Range header")
	}
	if foreign {
		return fmt.Errorf("the response with status %d is not that of an S3 server: check the endpoint and any proxy",
			response.StatusCode)
	}
	return nil
}
