package api

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ChronikUser is a user of a cluster in the same namespace.
type ChronikUser struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitzero"`
	Spec              UserSpec   `json:"spec"`
	Status            UserStatus `json:"status,omitzero"`
}

type ChronikUserList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`
	Items           []ChronikUser `json:"items"`
}

// UserName is the name that the user authenticates with.
func (r *ChronikUser) UserName() string { return cmp.Or(r.Spec.Name, r.Name) }

type UserSpec struct {
	Cluster  string `json:"cluster"`
	Name     string `json:"name,omitempty"`
	Auth     string `json:"auth"`
	ACLs     []ACL  `json:"acls,omitempty"`
	Quotas   Quotas `json:"quotas,omitzero"`
	OnDelete string `json:"onDelete"`
	Adopt    bool   `json:"adopt,omitempty"`
}

type ACL struct {
	Resource   string   `json:"resource"`
	Name       string   `json:"name,omitempty"`
	Pattern    string   `json:"pattern"`
	Operations []string `json:"operations"`
	Permission string   `json:"permission"`
	Host       string   `json:"host"`
}

type Quotas struct {
	ProducerByteRate       int64 `json:"producerByteRate,omitempty"`
	ConsumerByteRate       int64 `json:"consumerByteRate,omitempty"`
	RequestPercentage      int64 `json:"requestPercentage,omitempty"`
	ControllerMutationRate int64 `json:"controllerMutationRate,omitempty"`
}

type UserStatus struct {
	Progress  `json:",inline"`
	Principal string `json:"principal,omitempty"`
	Secret    string `json:"secret,omitempty"`
}
