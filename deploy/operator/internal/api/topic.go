package api

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ChronikTopic is a topic of a cluster in the same namespace.
type ChronikTopic struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitzero"`
	Spec              TopicSpec   `json:"spec"`
	Status            TopicStatus `json:"status,omitzero"`
}

type ChronikTopicList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`
	Items           []ChronikTopic `json:"items"`
}

// TopicName is the topic's name in Kafka.
func (r *ChronikTopic) TopicName() string { return cmp.Or(r.Spec.Name, r.Name) }

type TopicSpec struct {
	Cluster    string           `json:"cluster"`
	Name       string           `json:"name,omitempty"`
	Partitions int              `json:"partitions,omitempty"`
	Replicas   int              `json:"replicas,omitempty"`
	Config     map[string]Value `json:"config,omitempty"`
	OnDelete   string           `json:"onDelete"`
	Adopt      bool             `json:"adopt,omitempty"`
}

type TopicStatus struct {
	Progress   `json:",inline"`
	Creating   bool     `json:"creating,omitempty"`
	TopicID    string   `json:"topicID,omitempty"`
	Partitions int      `json:"partitions,omitempty"`
	Replicas   int      `json:"replicas,omitempty"`
	Configs    []string `json:"configs,omitempty"`

	MirrorSource string `json:"mirrorSource,omitempty"`
}
