package config

import (
	"compress/flate"
	"encoding/base64"
	"errors"
	"io"
	"strings"
)

// SearchMapping is the topic config with the fields of a mapping that is too large for search.fields. It is compressed,
// because each daily topic has a copy. It is hidden like a password, because Kafka's clients cannot read a value of over
// 32,767 bytes.
const SearchMapping = "search.mapping"

const maxMappingBytes = 4 << 20

// PackMapping turns a list of path:type into a value of SearchMapping.
func PackMapping(fields string) string {
	var packed strings.Builder
	encoder := base64.NewEncoder(base64.StdEncoding, &packed)
	w, _ := flate.NewWriter(encoder, flate.BestCompression) // the level is valid, and a strings.Builder does not fail
	_, _ = io.WriteString(w, fields)
	_ = errors.Join(w.Close(), encoder.Close())
	return packed.String()
}

// UnpackMapping reverses PackMapping. An empty value has no fields.
func UnpackMapping(packed string) (string, error) {
	if packed == "" {
		return "", nil
	}
	r := flate.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(packed)))
	fields, err := io.ReadAll(io.LimitReader(r, maxMappingBytes+1))
	if err != nil || len(fields) > maxMappingBytes {
		return "", errors.New("not a compressed mapping of up to 4 MiB: change it with PUT /TOPIC/_mapping, or delete it")
	}
	return string(fields), nil
}
