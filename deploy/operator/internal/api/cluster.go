package api

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ChronikCluster is a cluster of brokers.
type ChronikCluster struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitzero"`
	Spec              ClusterSpec   `json:"spec"`
	Status            ClusterStatus `json:"status,omitzero"`
}

type ChronikClusterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`
	Items           []ChronikCluster `json:"items"`
}

type ClusterSpec struct {
	Image         string           `json:"image"`
	Nodes         int              `json:"nodes"`
	Storage       Storage          `json:"storage"`
	Resources     Resources        `json:"resources"`
	Config        map[string]Value `json:"config,omitempty"`
	Listeners     []Listener       `json:"listeners,omitempty"`
	TLS           TLS              `json:"tls"`
	ObjectStore   *ObjectStore     `json:"objectStore,omitempty"`
	Backup        *Backup          `json:"backup,omitempty"`
	Restore       *Restore         `json:"restore,omitempty"`
	MirrorSources string           `json:"mirrorSources,omitempty"`
	NotifyTargets string           `json:"notifyTargets,omitempty"`
	Pod           Pod              `json:"pod"`
	Upgrade       string           `json:"upgrade"`
	Rebalance     string           `json:"rebalance"`
	Volumes       string           `json:"volumes"`
	Paused        bool             `json:"paused,omitempty"`
}

type Storage struct {
	Size  resource.Quantity `json:"size"`
	Class *string           `json:"class,omitempty"`
}

type Resources struct {
	Requests Amounts `json:"requests,omitzero"`
	Limits   Amounts `json:"limits,omitzero"`
}

type Amounts struct {
	CPU    *resource.Quantity `json:"cpu,omitempty"`
	Memory *resource.Quantity `json:"memory,omitempty"`
}

type Listener struct {
	Name              string            `json:"name"`
	Port              int32             `json:"port"`
	Type              string            `json:"type"`
	Host              string            `json:"host,omitempty"`
	AdvertisedPort    int32             `json:"advertisedPort,omitempty"`
	TLS               bool              `json:"tls"`
	CertificateSecret string            `json:"certificateSecret,omitempty"`
	Annotations       map[string]string `json:"annotations,omitempty"`
	SourceRanges      []string          `json:"sourceRanges,omitempty"`
}

type TLS struct {
	CertificateLifetime metav1.Duration `json:"certificateLifetime"`
	CAGeneration        int             `json:"caGeneration"`
	CAOverlap           metav1.Duration `json:"caOverlap"`
}

type ObjectStore struct {
	URL               string `json:"url,omitempty"`
	Claim             string `json:"claim,omitempty"`
	CredentialsSecret string `json:"credentialsSecret,omitempty"`
	CASecret          string `json:"caSecret,omitempty"`
}

type Backup struct {
	Interval  metav1.Duration `json:"interval"`
	Retention metav1.Duration `json:"retention"`
}

type Restore struct {
	From  string `json:"from,omitempty"`
	Point string `json:"point,omitempty"`
	At    string `json:"at,omitempty"`
}

type Pod struct {
	Labels                        map[string]string   `json:"labels,omitempty"`
	Annotations                   map[string]string   `json:"annotations,omitempty"`
	Env                           map[string]string   `json:"env,omitempty"`
	NodeSelector                  map[string]string   `json:"nodeSelector,omitempty"`
	Tolerations                   []corev1.Toleration `json:"tolerations,omitempty"`
	PriorityClassName             string              `json:"priorityClassName,omitempty"`
	ServiceAccountName            string              `json:"serviceAccountName,omitempty"`
	ImagePullSecrets              []string            `json:"imagePullSecrets,omitempty"`
	Spread                        string              `json:"spread"`
	TerminationGracePeriodSeconds int64               `json:"terminationGracePeriodSeconds"`
}

type ClusterStatus struct {
	Progress         `json:",inline"`
	Phase            string           `json:"phase,omitempty"`
	ClusterID        string           `json:"clusterID,omitempty"`
	FeatureLevel     int16            `json:"featureLevel,omitempty"`
	ReadyNodes       int              `json:"readyNodes"`
	VolumeSize       string           `json:"volumeSize,omitempty"`
	BootstrapServers string           `json:"bootstrapServers,omitempty"`
	Nodes            []NodeStatus     `json:"nodes,omitempty"`
	Listeners        []ListenerStatus `json:"listeners,omitempty"`
	DynamicConfigs   []string         `json:"dynamicConfigs,omitempty"`
}

type NodeStatus struct {
	Pod     string `json:"pod"`
	Broker  int32  `json:"broker,omitempty"`
	Settled bool   `json:"settled"`
}

type ListenerStatus struct {
	Name             string `json:"name"`
	BootstrapServers string `json:"bootstrapServers,omitempty"`
}
