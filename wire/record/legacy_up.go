package record

// upConvert converts a produced message set to one batch of magic 2, with offsets from 0. It keeps the set's codec
// unless the topic requires another.
func upConvert(set []byte, rules Rules) (Validated, error) {
	codec, err := rules.legacyCodec(set)
	if err != nil {
		return Validated{}, err
	}
	spec := Spec{Codec: codec, LogAppendTime: rules.LogAppendTime, AppendTime: rules.Now}
	if rules.ForceCodec {
		spec.Codec, spec.Level = rules.Codec, rules.Level
	}
	builder := builders.Get().(*Builder)
	defer releaseBuilder(builder)
	builder.Reset(spec)
	if err := rules.addLegacy(builder, set); err != nil {
		return Validated{}, err
	}
	b, err := builder.Build(nil)
	if err != nil {
		return Validated{}, refuseRecords(err)
	}
	if len(b) > rules.MaxMessageBytes {
		return Validated{}, refuse(ErrTooLarge, "batch of %d bytes in magic 2, the topic allows %d", len(b), rules.MaxMessageBytes)
	}
	v := Validated{Batch: b, Count: int32(builder.Count()), MaxTimestamp: Batch(b).MaxTimestamp(), AppendTime: NoTimestamp}
	if rules.LogAppendTime {
		v.AppendTime = rules.Now
	}
	return v, nil
}

// legacyCodec validates the top-level entries without decompressing them, and returns the codec of the last compressed
// one.
func (r Rules) legacyCodec(set []byte) (Codec, error) {
	codec := None
	for {
		raw, rest, err := nextEntry(set)
		switch {
		case err != nil:
			return None, err
		case raw == nil:
			return codec, nil
		case len(raw) > r.MaxMessageBytes:
			return None, refuse(ErrTooLarge, "message of %d bytes, the topic allows %d", len(raw), r.MaxMessageBytes)
		case raw[posMagic] == 1 && raw[posLegacyAttributes]&attrLogAppendTime != 0:
			return None, refuse(ErrTimestamp, "producers cannot set the timestamp type LogAppendTime")
		}
		if c := Codec(raw[posLegacyAttributes] & attrCodecMask); c != None {
			codec = c
		}
		set = rest
	}
}

// addLegacy validates the set's records and adds them to the builder. Their size is bounded by the decompression limit
// plus the size of the set.
func (r Rules) addLegacy(builder *Builder, set []byte) error {
	noKey := refuse(ErrInvalid, "one or more records have no key, which a compacted topic needs")
	badTime := refuse(ErrTimestamp, "one or more timestamps are outside the range that the topic allows")
	index := 0
	err := EachLegacy(set, r.Limits, func(rec *Record) error {
		if r.Compacted && rec.Key == nil {
			noKey.blame(index, "a compacted topic does not accept a record without a key")
		}
		r.blameTime(badTime, index, rec.Timestamp)
		rec.Offset, rec.Attributes = int64(index), 0
		index++
		return builder.Add(rec)
	})
	switch {
	case err != nil:
		return refuseSet(err)
	case len(noKey.RecordErrors) > 0:
		return noKey
	case len(badTime.RecordErrors) > 0:
		return badTime
	}
	return nil
}
