package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/internal/base/textfile"
)

type plannedPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
}

type plan []plannedPartition

const planForm = `want {"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1,2,3]}]}`

// readPlan reads the JSON format of kafka-reassign-partitions. It rejects the whole plan if a partition is listed twice
// or ambiguously. Log directories are ignored, because a broker has only one.
func readPlan(path string) (plan, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	planned, err := parsePlan(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w\nNothing was changed", path, err)
	}
	return planned, nil
}

func parsePlan(text []byte) (plan, error) {
	var file struct {
		Version    int `json:"version"`
		Partitions []struct {
			Topic     string  `json:"topic"`
			Partition *int32  `json:"partition"`
			Replicas  []int32 `json:"replicas"`
		} `json:"partitions"`
	}
	if err := unmarshalOnce(text, &file); err != nil {
		return nil, fmt.Errorf("%w: %s", err, planForm)
	}
	if file.Version != 1 || len(file.Partitions) == 0 {
		return nil, errors.New(planForm)
	}
	var planned plan
	seen := map[string]bool{}
	for i, p := range file.Partitions {
		if p.Topic == "" || p.Partition == nil || len(p.Replicas) == 0 {
			return nil, fmt.Errorf("entry %d lacks its topic, its partition or its replicas: %s", i+1, planForm)
		}
		name := fmt.Sprintf("%s:%d", p.Topic, *p.Partition)
		if seen[name] {
			return nil, fmt.Errorf("%s is there twice", name)
		}
		seen[name] = true
		if sorted := slices.Sorted(slices.Values(p.Replicas)); len(slices.Compact(sorted)) < len(p.Replicas) {
			return nil, fmt.Errorf("%s names a broker twice: %v", name, p.Replicas)
		}
		planned = append(planned, plannedPartition{p.Topic, *p.Partition, p.Replicas})
	}
	return planned, nil
}

// exists rejects a plan that names a missing partition, before any partition moves.
func (p plan) exists(ctx context.Context, adm *kadm.Client) error {
	topics := kadm.TopicsSet{}
	for _, one := range p {
		topics.Add(one.Topic, one.Partition)
	}
	described, err := adm.ListTopics(ctx, topics.Topics()...)
	if err != nil {
		return err
	}
	for _, one := range p {
		if _, ok := described[one.Topic].Partitions[one.Partition]; !ok {
			return fmt.Errorf("there is no partition %s:%d\nNothing was changed", one.Topic, one.Partition)
		}
	}
	return nil
}

// unmarshalOnce is json.Unmarshal for hand-written input. It rejects duplicate keys in an object as ambiguous, and its
// errors refer to the input text.
func unmarshalOnce(text []byte, into any) error {
	var wrong *json.UnmarshalTypeError
	if err := json.Unmarshal(text, into); errors.As(err, &wrong) {
		want := "a number"
		if kind := wrong.Type.Kind(); kind == reflect.String {
			want = "a text"
		} else if kind == reflect.Slice {
			want = "a list"
		}
		return fmt.Errorf("%s is a %s, not %s", wrong.Field, wrong.Value, want)
	} else if err != nil {
		return err
	}
	return namesOnce(json.NewDecoder(bytes.NewReader(text)))
}

// namesOnce checks one JSON value for duplicate keys. It ignores case, as json.Unmarshal does.
func namesOnce(in *json.Decoder) error {
	token, err := in.Token()
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	open, _ := token.(json.Delim)
	if open != '{' && open != '[' {
		return nil
	}
	names := map[string]bool{}
	for in.More() {
		if open == '{' {
			token, err := in.Token()
			if err != nil {
				return err
			}
			name := strings.ToLower(fmt.Sprint(token))
			if names[name] {
				return fmt.Errorf("%q is there twice in one object", name)
			}
			names[name] = true
		}
		if err := namesOnce(in); err != nil {
			return err
		}
	}
	_, err = in.Token()
	return err
}
