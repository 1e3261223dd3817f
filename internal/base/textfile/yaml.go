package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"go.yaml.in/yaml/v3"
)

// DecodeYAML reads a YAML file. It rejects unknown fields and a second document, which would be ignored.
func DecodeYAML(text []byte, into any) error {
	in := yaml.NewDecoder(bytes.NewReader(text))
	in.KnownFields(true)
	err := in.Decode(into)
	for err == nil {
		var more yaml.Node
		err = in.Decode(&more)
		if err == nil && more.Content[0].Tag != "!!null" {
			return fmt.Errorf("line %d: a second YAML document begins; remove the --- before it", more.Content[0].Line)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
