package registry

import (
	"bufio"
	"encoding/json"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/internal/service/schemaregistry"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
)

// list is a result that is streamed as an array, after the parameters offset and limit. An element may be a
// func() (any, error), which is called only if it is sent.
type list iter.Seq[any]

func listOf[T any](elements []T, each func(T) any) list {
	return func(yield func(any) bool) {
		_ = slices.ContainsFunc(elements, func(e T) bool { return !yield(each(e)) })
	}
}

// text is a result that is sent as it is.
type text string

// send writes a result. It returns an error only if it has written nothing.
func (q *request) send(w http.ResponseWriter, result any) error {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(transferTime)) // not every writer has one
	var body []byte
	var err error
	switch result := result.(type) {
	case list:
		return q.stream(w, result)
	case text:
		body = []byte(result)
	default:
		body, err = json.Marshal(result)
	}
	q.memory.Rewind(0)
	if err == nil {
		err = q.memory.Add(int64(len(body)))
	}
	if err == nil {
		_, _ = w.Write(body) // the client has gone
	}
	return err
}

// sentinel notes whether anything has reached the client.
type sentinel struct {
	http.ResponseWriter
	written bool
}

func (s *sentinel) Write(p []byte) (int, error) {
	s.written = true
	return s.ResponseWriter.Write(p)
}

// stream breaks the connection after an error in the middle, so that a part is not taken for the whole list.
func (q *request) stream(w http.ResponseWriter, elements list) error {
	offset, _ := strconv.Atoi(q.param("offset"))
	limit, _ := strconv.Atoi(q.param("limit"))
	client := &sentinel{ResponseWriter: w}
	out, sent := bufio.NewWriter(client), 0
	_ = out.WriteByte('[') // out keeps an error until the next Write
	for element := range elements {
		offset--
		if offset >= 0 {
			continue
		}
		body, err := q.marshal(element)
		if err != nil && client.written {
			panic(http.ErrAbortHandler)
		} else if err != nil {
			return err
		}
		if sent > 0 {
			_ = out.WriteByte(',')
		}
		_, err = out.Write(body)
		sent++
		if err != nil || sent == limit {
			break
		}
	}
	_ = out.WriteByte(']')
	_ = out.Flush() // the client has gone
	return nil
}

func (q *request) marshal(element any) (body []byte, err error) {
	q.memory.Rewind(0)
	if later, ok := element.(func() (any, error)); ok {
		element, err = later()
		if err != nil {
			return nil, err
		}
	}
	body, err = json.Marshal(element)
	if err != nil {
		return nil, err
	}
	return body, q.memory.Add(int64(len(body)))
}

// message returns a schema in the format that the request asks for, and as a version unless one is nil.
func (q *request) message(v schemaregistry.View, s *raftmeta.Schema, one *raftmeta.SubjectVersion) (*confluent.Schema, error) {
	const jsonCopies = 3
	m, err := schemaregistry.Message(s), q.memory.Add(jsonCopies*int64(len(s.Text)+len(s.Metadata)+len(s.RuleSet)))
	if format := q.param("format"); err == nil && format != confluent.Stored {
		m.Text, err = q.api.o.Schemas.Format(q.ctx, v, s, format)
	}
	if grown := len(m.Text) - len(s.Text); err == nil && grown > 0 {
		err = q.memory.Add(jsonCopies * int64(grown))
	}
	if !q.guids() {
		m.GUID = ""
	}
	if one != nil {
		m.Subject, m.Version, m.Deleted = one.Subject, one.Version, one.Deleted
	}
	return m, err
}

func (q *request) guids() bool {
	return q.api.o.Settings.Resolved().Bool("schema.registry.guid.enable")
}

func (q *request) versionMessage(v schemaregistry.View, one *raftmeta.SubjectVersion) (*confluent.Schema, error) {
	return q.message(v, v.Schema(v.Tenant, one.ID), one)
}
