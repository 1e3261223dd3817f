package controller

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
)

const (
	containerName      = "chronik"
	imageUser          = 65532
	templateAnnotation = "chronik.stream/template"           // a hash of the template that a pod was created from
	restartAnnotation  = "kubectl.kubernetes.io/restartedAt" // of kubectl rollout restart
	bootstrapVariable  = "CHRONIK_BOOTSTRAP_EXPECT"
	objectsDir         = "/objects"
	mirrorSourcesDir   = "/mirror-sources"
	notifyTargetsDir   = "/notify-targets"
)

func setSpec(c *api.ChronikCluster, template corev1.PodTemplateSpec) appsv1.StatefulSetSpec {
	return appsv1.StatefulSetSpec{
		ServiceName: c.Name, Selector: &metav1.LabelSelector{MatchLabels: selector(c.Name)}, Template: template,
		PodManagementPolicy: appsv1.ParallelPodManagement, // no node is ready before a majority has met
		UpdateStrategy:      appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType},
		VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{
			ObjectMeta: metav1.ObjectMeta{Name: "data", Labels: clusterOwner(c).labels},
			Spec: corev1.PersistentVolumeClaimSpec{
				AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
				StorageClassName: c.Spec.Storage.Class,
				Resources: corev1.VolumeResourceRequirements{
					Requests: corev1.ResourceList{corev1.ResourceStorage: c.Spec.Storage.Size},
				},
			},
		}},
	}
}

// podTemplate depends on the number of nodes only through replicated, so scaling restarts nothing. Any change of its
// result, also by a new release of the operator, restarts every cluster.
func podTemplate(c *api.ChronikCluster, replicated bool) corev1.PodTemplateSpec {
	pod, node := &c.Spec.Pod, nodeContainer(c, replicated)
	t := corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{
			Labels:      merged(pod.Labels, clusterOwner(c).labels),
			Annotations: merged(map[string]string{"kubectl.kubernetes.io/default-container": containerName}, pod.Annotations),
		},
		Spec: corev1.PodSpec{
			TerminationGracePeriodSeconds: new(pod.TerminationGracePeriodSeconds),
			AutomountServiceAccountToken:  new(false), EnableServiceLinks: new(false),
			ServiceAccountName: pod.ServiceAccountName, PriorityClassName: pod.PriorityClassName,
			NodeSelector: pod.NodeSelector, Tolerations: pod.Tolerations,
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot: new(true), RunAsUser: new(int64(imageUser)),
				RunAsGroup: new(int64(imageUser)), FSGroup: new(int64(imageUser)),
				FSGroupChangePolicy: new(corev1.FSGroupChangeOnRootMismatch), // or each start walks over all segments
				SeccompProfile:      &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
			InitContainers: []corev1.Container{zoneContainer(node)}, Containers: []corev1.Container{node},
		},
	}
	for _, name := range pod.ImagePullSecrets {
		t.Spec.ImagePullSecrets = append(t.Spec.ImagePullSecrets, corev1.LocalObjectReference{Name: name})
	}
	spread(&t.Spec, c)
	addVolumes(&t.Spec, c)
	encoded, err := json.Marshal(t)
	if err != nil {
		panic(err) // Kubernetes' types always encode
	}
	t.Annotations[templateAnnotation] = fmt.Sprintf("%.8x", sha256.Sum256(encoded))
	return t
}

func spread(spec *corev1.PodSpec, c *api.ChronikCluster) {
	pods := &metav1.LabelSelector{MatchLabels: selector(c.Name)}
	for _, key := range []string{corev1.LabelHostname, corev1.LabelTopologyZone} {
		spec.TopologySpreadConstraints = append(spec.TopologySpreadConstraints,
			corev1.TopologySpreadConstraint{
				TopologyKey: key, MaxSkew: 1, WhenUnsatisfiable: corev1.ScheduleAnyway, LabelSelector: pods,
			})
	}
	// A spread constraint ignores hosts without a zone, and so would not separate the pods of a cluster that has none.
	apart := corev1.PodAffinityTerm{TopologyKey: corev1.LabelHostname, LabelSelector: pods}
	anti := &corev1.PodAntiAffinity{}
	if c.Spec.Pod.Spread == "required" {
		anti.RequiredDuringSchedulingIgnoredDuringExecution = []corev1.PodAffinityTerm{apart}
	} else {
		anti.PreferredDuringSchedulingIgnoredDuringExecution = []corev1.WeightedPodAffinityTerm{
			{Weight: 100, PodAffinityTerm: apart},
		}
	}
	spec.Affinity = &corev1.Affinity{PodAntiAffinity: anti}
}

func addVolumes(spec *corev1.PodSpec, c *api.ChronikCluster) {
	node := &spec.Containers[0]
	node.VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
	mount := func(name string, source corev1.VolumeSource) {
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})
		node.VolumeMounts = append(node.VolumeMounts,
			corev1.VolumeMount{Name: name, MountPath: "/" + name, ReadOnly: source.PersistentVolumeClaim == nil})
	}
	secret := func(name string) corev1.VolumeSource {
		return corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name, DefaultMode: new(int32(0o440))}}
	}
	mount("tls", secret(c.Name+"-nodes"))
	for _, l := range c.Spec.Listeners {
		if l.CertificateSecret != "" {
			mount("tls-"+l.Name, secret(l.CertificateSecret))
		}
	}
	if needsAdvertiseFile(c) {
		mount("advertise", corev1.VolumeSource{
			ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: c.Name}},
		})
	}
	if store := c.Spec.ObjectStore; store != nil && store.Claim != "" {
		mount(objectsDir[1:], corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: store.Claim},
		})
	} else if store != nil && store.CASecret != "" {
		mount("objects-ca", secret(store.CASecret))
	}
	if c.Spec.MirrorSources != "" {
		sources := secret(c.Spec.MirrorSources)
		sources.Secret.Optional = new(true) // a missing Secret stops the mirror topics, and must not stop the nodes
		mount(mirrorSourcesDir[1:], sources)
	}
	if c.Spec.NotifyTargets != "" {
		targets := secret(c.Spec.NotifyTargets)
		targets.Secret.Optional = new(true) // likewise
		mount(notifyTargetsDir[1:], targets)
	}
}

func nodeContainer(c *api.ChronikCluster, replicated bool) corev1.Container {
	probe := func(path string) corev1.ProbeHandler {
		return corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromInt32(admin.HTTPPort)}}
	}
	return corev1.Container{
		Name: containerName, Image: c.Spec.Image, Args: arguments(c, replicated),
		Env: environment(c), Ports: containerPorts(c),
		ReadinessProbe: &corev1.Probe{ProbeHandler: probe("/readyz?settled=true"), PeriodSeconds: 2, TimeoutSeconds: 2},
		LivenessProbe: &corev1.Probe{ // it passes during a long recovery too, so there is no startup probe
			ProbeHandler: probe("/healthz"), TimeoutSeconds: 5, FailureThreshold: 6,
			TerminationGracePeriodSeconds: new(int64(brokenPodGraceSeconds)),
		},
		Resources: requirements(c.Spec.Resources),
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
	}
}

// requirements fills in what a spec omits. A default in the CRD would be stored, and conflict with later changes.
// Without a memory limit, a broker would size its budgets for the whole host. Kubernetes derives a missing request from
// its limit.
func requirements(r api.Resources) corev1.ResourceRequirements {
	r.Limits.Memory = cmp.Or(r.Limits.Memory, r.Requests.Memory, new(resource.MustParse("2Gi")))
	if r.Requests.CPU == nil && r.Limits.CPU == nil {
		r.Requests.CPU = new(resource.MustParse("500m"))
	}
	return corev1.ResourceRequirements{Requests: resources(r.Requests), Limits: resources(r.Limits)}
}

func resources(a api.Amounts) corev1.ResourceList {
	list := corev1.ResourceList{}
	if a.CPU != nil {
		list[corev1.ResourceCPU] = *a.CPU
	}
	if a.Memory != nil {
		list[corev1.ResourceMemory] = *a.Memory
	}
	return list
}

func containerPorts(c *api.ChronikCluster) []corev1.ContainerPort {
	ports := []corev1.ContainerPort{
		{Name: "kafka", ContainerPort: admin.KafkaPort}, {Name: "peer", ContainerPort: admin.PeerPort},
		{Name: "https", ContainerPort: admin.HTTPPort},
	}
	for _, l := range c.Spec.Listeners {
		ports = append(ports, corev1.ContainerPort{ContainerPort: l.Port})
	}
	return ports
}

// literal keeps Kubernetes from expanding $(NAME) in a user's text.
func literal(text string) string { return strings.ReplaceAll(text, "$", "$$") }

func arguments(c *api.ChronikCluster, replicated bool) []string {
	host := "$(POD_NAME)." + serviceHost(c)
	args := []string{
		"serve", "--data-dir=/data",
		"--kafka-listen=0.0.0.0:9092", "--kafka-advertise=" + host + ":9092",
		"--peer-listen=0.0.0.0:9093", "--peer-advertise=" + host + ":9093",
		// Gossip uses the IP address, because the name may still resolve to the pod before.
		"--gossip-listen=0.0.0.0:7946", "--gossip-advertise=[$(POD_IP)]:7946",
		"--http-listen=0.0.0.0:6092",
		"--tls-cert=/tls/tls.crt", "--tls-key=/tls/tls.key", "--tls-client-ca=/tls/ca.crt",
		"--kafka-tls=required", "--kafka-auth=required",
		"--peer-tls-cert=/tls/peer.crt", "--peer-tls-key=/tls/peer.key", "--peer-tls-ca=/tls/peer-ca.crt",
		fmt.Sprintf("--stop-wait=%ds", c.Spec.Pod.TerminationGracePeriodSeconds-10),
	}
	configs := map[string]api.Value{"chronik.security": "enforcing"}
	if replicated {
		configs["default.replication.factor"] = "3"
		for node := range 3 {
			args = append(args, fmt.Sprint("--join=", podHost(c, node), ":", admin.GossipPort))
		}
	}
	maps.Copy(configs, c.Spec.Config)
	for _, key := range electionKeys {
		delete(configs, key)
	}
	configs["super.users"] = api.Value(strings.TrimSuffix(
		fmt.Sprintf("User:CN=%s;User:%[1]s;User:%s;%s", operatorName, adminUser, configs["super.users"]), ";"))
	for _, key := range slices.Sorted(maps.Keys(configs)) { // an unescaped semicolon would begin another config
		args = append(args, "--set="+key+"="+strings.ReplaceAll(literal(string(configs[key])), ";", `\;`))
	}
	if location := objectStore(c); location != "" {
		args = append(args, "--object-store="+literal(location))
	}
	if c.Spec.MirrorSources != "" {
		args = append(args, "--mirror-sources="+mirrorSourcesDir)
	}
	if c.Spec.NotifyTargets != "" {
		args = append(args, "--notify-targets="+notifyTargetsDir)
	}
	return append(args, listenerArguments(c)...)
}

func objectStore(c *api.ChronikCluster) string {
	if c.Spec.ObjectStore == nil {
		return ""
	}
	return cmp.Or(c.Spec.ObjectStore.URL, objectsDir)
}

func restoreVariables(c *api.ChronikCluster) map[string]string {
	r := c.Spec.Restore
	if r == nil {
		return nil
	}
	variables := map[string]string{
		"CHRONIK_RESTORE": cmp.Or(r.From, objectStore(c)), "CHRONIK_RESTORE_POINT": r.Point, "CHRONIK_RESTORE_AT": r.At,
	}
	maps.DeleteFunc(variables, func(_, value string) bool { return value == "" })
	return variables
}

func environment(c *api.ChronikCluster) (env []corev1.EnvVar) {
	from := func(name string, source corev1.EnvVarSource) {
		env = append(env, corev1.EnvVar{Name: name, ValueFrom: &source})
	}
	field := func(name, path string) {
		from(name, corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: path}})
	}
	secret := func(name, secret, key string, optional bool) {
		from(name, corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
			LocalObjectReference: corev1.LocalObjectReference{Name: secret}, Key: key, Optional: &optional,
		}})
	}
	field("POD_NAME", "metadata.name")
	field("POD_INDEX", "metadata.labels['"+appsv1.PodIndexLabel+"']")
	field("POD_IP", "status.podIP")
	field("CHRONIK_RACK", "metadata.labels['"+corev1.LabelTopologyZone+"']")
	secret("CHRONIK_GOSSIP_KEY", c.Name+"-nodes", gossipKey, false)
	for _, name := range []string{bootstrapVariable, "CHRONIK_RESTORE", "CHRONIK_RESTORE_POINT", "CHRONIK_RESTORE_AT"} {
		from(name, corev1.EnvVarSource{ConfigMapKeyRef: &corev1.ConfigMapKeySelector{
			LocalObjectReference: corev1.LocalObjectReference{Name: c.Name},
			Key:                  name,
			Optional:             new(name != bootstrapVariable),
		}})
	}
	values := map[string]string{
		"CHRONIK_BOOTSTRAP_SERVER": "/data/admin.sock", // kubectl exec needs neither TLS nor a password
		"CHRONIK_WATCHDOG":         "1s",
		"CHRONIK_HTTP_TLS":         "required",
	}
	if store := c.Spec.ObjectStore; store != nil {
		if store.CredentialsSecret != "" {
			secret("AWS_ACCESS_KEY_ID", store.CredentialsSecret, "AWS_ACCESS_KEY_ID", false)
			secret("AWS_SECRET_ACCESS_KEY", store.CredentialsSecret, "AWS_SECRET_ACCESS_KEY", false)
			secret("AWS_SESSION_TOKEN", store.CredentialsSecret, "AWS_SESSION_TOKEN", true)
		}
		if store.CASecret != "" {
			values["SSL_CERT_FILE"] = "/objects-ca/ca.crt"
		}
	}
	maps.Copy(values, c.Spec.Pod.Env)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !slices.ContainsFunc(env, func(e corev1.EnvVar) bool { return e.Name == name }) {
			env = append(env, corev1.EnvVar{Name: name, Value: literal(values[name])})
		}
	}
	return env
}
