// Package api has the Go types of the operator's resources. Their schemas, defaults and descriptions are in
// deploy/chart/crds, and a test compares the two.
package api

import (
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is that of all three resources.
var GroupVersion = schema.GroupVersion{Group: "chronik.stream", Version: "v1alpha1"}

// AddToScheme registers the resources.
func AddToScheme(s *runtime.Scheme) error {
	s.AddKnownTypes(GroupVersion, &ChronikCluster{}, &ChronikClusterList{}, &ChronikTopic{}, &ChronikTopicList{},
		&ChronikUser{}, &ChronikUserList{})
	metav1.AddToGroupVersion(s, GroupVersion)
	return nil
}

// Progress is the part of a status that all resources have.
type Progress struct {
	ObservedGeneration int64              `json:"observedGeneration"`
	WaitingFor         string             `json:"waitingFor,omitempty"`
	Conditions         []metav1.Condition `json:"conditions,omitempty"`
}

// Value is the value of a Kafka config, written as a string or an integer. Kubernetes' IntOrString has only 32 bits,
// which is less than 25 days of retention.ms.
type Value string

func (v *Value) UnmarshalJSON(data []byte) error {
	if data[0] == '"' {
		return json.Unmarshal(data, (*string)(v))
	}
	*v = Value(data)
	return nil
}

// Clone returns a deep copy. It goes through JSON, so it cannot miss a new field.
func Clone[T any](v *T) *T {
	clone := new(T)
	data, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(data, clone)
	}
	if err != nil {
		panic(err) // the value came from JSON
	}
	return clone
}

func (r *ChronikCluster) DeepCopyObject() runtime.Object     { return Clone(r) }
func (r *ChronikClusterList) DeepCopyObject() runtime.Object { return Clone(r) }
func (r *ChronikTopic) DeepCopyObject() runtime.Object       { return Clone(r) }
func (r *ChronikTopicList) DeepCopyObject() runtime.Object   { return Clone(r) }
func (r *ChronikUser) DeepCopyObject() runtime.Object        { return Clone(r) }
func (r *ChronikUserList) DeepCopyObject() runtime.Object    { return Clone(r) }
