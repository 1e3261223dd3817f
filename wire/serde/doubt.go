package serde

import (
	"context"
	"fmt"

	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// maxRecordName bounds the names that are tried as subjects, because an index stores them.
const maxRecordName = 1024

// usage is how a key or value uses a schema. It determines the result of findDoubt.
type usage struct {
	id      int32
	part    schemaid.Parts
	binary  bool   // it may name the schema only by chance
	foreign bool   // see Decoder.foreign
	message string // of a Protobuf schema
}

// doubt says why the current frame may not have been written with the schema that it names. Data that matches stays
// decoded, because records are also copied between topics.
func (d *Decoder) doubt(ctx context.Context, part schemaid.Parts, e Entry) (reason string, err error) {
	u := usage{id: d.frame.Ref.ID, part: part, binary: d.frame.MayBeBinary(part), foreign: d.foreign}
	if d.Topic == "" || u.id == 0 || !u.binary && !u.foreign && !d.External && !e.Reused {
		return "", nil
	}
	if _, several := e.Schema.language.(*protoFile); several {
		u.message = e.Schema.recordName(&d.frame)
	}
	reason, known := d.doubts[u]
	if !known {
		reason, err = d.findDoubt(ctx, u, e)
		if err != nil {
			return "", err
		}
		if len(d.doubts) == maxKnown {
			clear(d.doubts)
		}
		d.doubts[u] = reason
	}
	if reason != "" {
		d.faults.Doubts |= part
	}
	return reason, nil
}

// findDoubt asks the registry. A subject of the topic must have the schema, and in a copied topic the id must be the source's.
func (d *Decoder) findDoubt(ctx context.Context, u usage, found Entry) (string, error) {
	const format = Uncertain + ": it is shown with schema %d but %s, because %s"
	reason := "the producer may have used another registry or context"
	if found.Reused && !u.foreign {
		reason = "the producer may have used a deleted schema with that id"
	}
	if u.foreign && !d.External {
		e, err := d.lookup(ctx, schemaid.Ref{ID: u.id, Subject: schemaid.Imported})
		if err != nil || e.Schema == nil {
			return fmt.Sprintf(format, u.id, reason, "that schema was not imported; run `chronik schema import` with the source's registry"), err
		}
		if !d.Copied && !u.binary { // a dead letter, whose schema is in the subject of another topic
			return "", nil
		}
	}
	if d.External && !u.binary {
		if e, err := d.lookup(ctx, schemaid.OneContext); err != nil || e.Sum != schemaid.Missing {
			return "", err
		}
	}
	subjects := []string{d.Topic + "-value"}
	if u.part == schemaid.Keys {
		subjects[0] = d.Topic + "-key"
	}
	if u.binary {
		reason = "may be binary data, such as a 64-bit number"
	} else if name := found.Schema.recordName(&d.frame); name != "" && len(name) <= maxRecordName && name != schemaid.Imported {
		subjects = append(subjects, name, d.Topic+"-"+name) // the other subject name strategies
	}
	for _, subject := range subjects {
		if e, err := d.lookup(ctx, schemaid.Ref{ID: u.id, Subject: subject}); err != nil || e.Schema != nil {
			return "", err
		}
	}
	return fmt.Sprintf(format, u.id, reason, "subject "+subjects[0]+" does not have that schema"), nil
}
