package parity

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// incomparable are the fields that always differ between two brokers.
var incomparable = map[string]bool{
	"Version": true, "ThrottleMillis": true, "UnknownTags": true,
	"ClusterID": true, "Host": true, "Port": true, "Dir": true, "TotalBytes": true, "UsableBytes": true,
}

// drawn are fields with a random value or a time. Only their presence is compared.
var drawn = map[string]bool{
	"TopicID": true, "MemberID": true, "LeaderID": true, "ProducerID": true, "LogAppendTime": true, "LastTimestamp": true,
	"ReplicaDirectoryID": true, "SessionID": true, "LastFetchTimestamp": true, "LastCaughtUpTimestamp": true, "StartTimestamp": true,
}

// identities name the elements of a list, so that its order does not matter: brokers take many from hash tables.
var identities = []string{
	"ApiKey", "Type", "ResourceType", "ResourceName", "Key", "Group", "Topic", "Partition", "Name", "Feature", "NodeID", "ReplicaID", "Entity",
	"TransactionalID",
}

// difference is a field with two values.
type difference struct{ where, kafka, chronik string }

func (d difference) String() string {
	return fmt.Sprintf("%s: Kafka %s, Chronik %s", d.where, d.kafka, d.chronik)
}

// compare lists the differences between two responses.
func compare(kafka, chronik kmsg.Response) []difference {
	var c comparison
	c.values("", reflect.ValueOf(kafka).Elem(), reflect.ValueOf(chronik).Elem())
	return c.found
}

type comparison struct{ found []difference }

func (c *comparison) add(where, kafka, chronik string) {
	c.found = append(c.found, difference{strings.TrimPrefix(where, "."), kafka, chronik})
}

func (c *comparison) values(where string, kafka, chronik reflect.Value) {
	switch kafka.Kind() {
	case reflect.Struct:
		c.structs(where, kafka, chronik)
	case reflect.Pointer:
		if !kafka.IsNil() && !chronik.IsNil() {
			c.values(where, kafka.Elem(), chronik.Elem())
		} else if kafka.IsNil() != chronik.IsNil() {
			c.add(where, show(kafka), show(chronik))
		}
	case reflect.Slice:
		if kafka.Len()+chronik.Len() == 0 && kafka.IsNil() != chronik.IsNil() {
			c.add(where, show(kafka), show(chronik))
		} else if kafka.Type().Elem().Kind() == reflect.Struct {
			c.lists(where, kafka, chronik)
		} else if !reflect.DeepEqual(kafka.Interface(), chronik.Interface()) {
			c.add(where, show(kafka), show(chronik))
		}
	default:
		if !kafka.Equal(chronik) {
			c.add(where, show(kafka), show(chronik))
		}
	}
}

func (c *comparison) structs(where string, kafka, chronik reflect.Value) {
	if k, h := kafka.FieldByName("ErrorCode"), chronik.FieldByName("ErrorCode"); k.IsValid() && !k.Equal(h) {
		c.add(where+".ErrorCode", codeName(k), codeName(h))
		return // the rest follows from it
	}
	for i := range kafka.NumField() {
		name := kafka.Type().Field(i).Name
		at := where + "." + name
		switch k, h := kafka.Field(i), chronik.Field(i); {
		case incomparable[name]:
		case name == "ErrorMessage" && kafka.FieldByName("ErrorCode").Int() != 0: // each has its own words
		case name == "AcknowledgeErrorMessage" && kafka.FieldByName("AcknowledgeErrorCode").Int() != 0:
		case drawn[name] || name == "ErrorMessage":
			if given(k) != given(h) {
				c.add(at, show(k), show(h))
			}
		default:
			c.values(at, k, h)
		}
	}
}

// lists compares two lists, matching elements by their names. Elements with the same name are matched in order.
func (c *comparison) lists(where string, kafka, chronik reflect.Value) {
	k, h := byIdentity(kafka), byIdentity(chronik)
	for _, id := range slices.Sorted(maps.Keys(k)) {
		at := where + "[" + id + "]"
		if other, ok := h[id]; ok {
			c.values(at, k[id], other)
		} else {
			c.add(at, "has "+show(k[id]), "has not")
		}
	}
	for _, id := range slices.Sorted(maps.Keys(h)) {
		if _, ok := k[id]; !ok {
			c.add(where+"["+id+"]", "has not", "has "+show(h[id]))
		}
	}
}

func byIdentity(list reflect.Value) map[string]reflect.Value {
	elements := map[string]reflect.Value{}
	for i := range list.Len() {
		e := list.Index(i)
		var parts []string
		for _, name := range identities {
			if f := e.FieldByName(name); f.IsValid() && f.Kind() == reflect.Slice { // identified by all of its elements
				parts = append(parts, slices.Sorted(maps.Keys(byIdentity(f)))...)
			} else if f.IsValid() {
				parts = append(parts, strings.Trim(show(f), `"`))
			}
		}
		id := strings.Join(parts, " ")
		for n := 2; elements[id].IsValid(); n++ {
			id = fmt.Sprintf("%s #%d", strings.Join(parts, " "), n)
		}
		elements[id] = e
	}
	return elements
}

// given reports whether a random value is present: not null, not empty, not zero and not -1.
func given(v reflect.Value) bool {
	if v.Kind() == reflect.Pointer {
		return !v.IsNil() && given(v.Elem())
	}
	return !v.IsZero() && (!v.CanInt() || v.Int() > 0)
}

func codeName(code reflect.Value) string {
	if err := kerr.TypedErrorForCode(int16(code.Int())); err != nil {
		return err.Message
	}
	return "no error"
}

func show(v reflect.Value) string {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return "null"
		}
		return show(v.Elem())
	case reflect.Slice:
		if v.IsNil() {
			return "null"
		}
		if v.Type().Elem().Kind() == reflect.Struct {
			return fmt.Sprintf("%d elements", v.Len())
		}
		if b, ok := v.Interface().([]byte); ok && len(b) > 32 {
			return fmt.Sprintf("%d bytes", len(bytes.Clone(b)))
		}
	case reflect.String:
		return fmt.Sprintf("%q", v.String())
	case reflect.Struct:
		if value := v.FieldByName("Value"); value.IsValid() {
			return show(value)
		}
		return "it"
	}
	return fmt.Sprint(v.Interface())
}
