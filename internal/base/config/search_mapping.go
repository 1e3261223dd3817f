package config

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
)

// SearchMapping is the topic config with the fields of a mapping that search.fields cannot hold. It is compressed,
// because each daily topic has a copy. It is hidden like a password, because Kafka's clients cannot read a value of over
// 32,767 bytes.
const SearchMapping = "search.mapping"

const (
	// MaxMappingFields bounds the memory of a parsed mapping, which the size of the compressed value does not.
	MaxMappingFields = 20_000
	maxMappingBytes  = 4 << 20
)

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
	if bytes.Count(fields, []byte(",")) >= MaxMappingFields {
		return "", fmt.Errorf("a mapping may have %d fields: remove unused ones", MaxMappingFields)
	}
	return string(fields), nil
}
