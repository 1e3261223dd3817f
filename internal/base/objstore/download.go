package objstore

import (
	"context"
	"io"
	"math"

	"github.com/minio/minio-go/v7"
)

const toTheEnd = math.MaxInt64

// download reads the bytes [next, end) of an object in a bucket. If the connection breaks, it continues where it was.
type download struct {
	ctx       context.Context
	from      *bucket
	key       string
	next, end int64

	body     io.Reader
	close    func() error
	failures int // since the last byte
	err      error
}

func (b *bucket) download(ctx context.Context, key string, offset, end int64) (io.ReadCloser, error) {
	d := &download{ctx: ctx, from: b, key: key, next: offset, end: end}
	if err := d.open(); err != nil {
		return nil, err
	}
	return d, nil
}

func (d *download) open() (err error) {
	var options minio.GetObjectOptions
	if d.end != toTheEnd {
		err = options.SetRange(d.next, d.end-1)
	} else if d.next > 0 {
		err = options.SetRange(d.next, 0)
	}
	if err != nil {
		return err
	}
	b := d.from
	return b.do(d.ctx, "read", d.key, func(ctx context.Context, progress, stop func()) error {
		body, _, _, err := b.client.GetObject(ctx, b.name, b.prefix+d.key, options)
		if err == nil {
			d.body, d.close = io.LimitReader(&watchedReader{ctx, body, progress}, d.end-d.next), func() error {
				defer stop()
				return body.Close()
			}
		}
		return err
	})
}

func (d *download) Read(p []byte) (n int, err error) {
	for n == 0 && d.err == nil {
		n, err = d.body.Read(p)
		if n > 0 {
			d.next, d.failures = d.next+int64(n), 0
		}
		if err == nil || err == io.EOF {
			return n, err
		}
		_ = d.Close() // it has failed already
		d.failures++
		if d.from.mayRetry(d.ctx, d.failures) {
			d.err = d.open()
		} else {
			d.err = d.from.failure("read", d.key, err)
		}
	}
	return n, d.err
}

func (d *download) Close() error {
	end := d.close
	d.close = func() error { return nil }
	return end()
}
