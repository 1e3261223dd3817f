package controller

import (
	"crypto/x509"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

const day = 24 * time.Hour

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func sampleCluster() *api.ChronikCluster {
	c := &api.ChronikCluster{ObjectMeta: metav1.ObjectMeta{Name: "c", Namespace: "ns", UID: "cluster"}}
	c.Spec = api.ClusterSpec{Image: "chronik:dev", Nodes: 3, Pod: api.Pod{TerminationGracePeriodSeconds: 120}}
	c.Spec.TLS = api.TLS{
		CertificateLifetime: metav1.Duration{Duration: 90 * day}, CAGeneration: 1,
		CAOverlap: metav1.Duration{Duration: 30 * day},
	}
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// verify checks the certificate NAME.crt of one Secret against a CA bundle.
func verify(data map[string][]byte, name string, bundle []byte, usage x509.ExtKeyUsage, now time.Time) error {
	pair, err := authority(data).pair(name).Parse()
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: now}
	options.Roots.AppendCertsFromPEM(bundle)
	if usage == x509.ExtKeyUsageServerAuth {
		options.DNSName = "c-7.c.ns.svc"
	}
	_, err = pair.Leaf.Verify(options)
	return err
}

// TestCertificatesStayValid runs the renewals of eight years, which include one rotation of the CAs. Nodes and clients
// that are one pass behind must still trust those that are not.
func TestCertificatesStayValid(t *testing.T) {
	c, a, nodes, user := sampleCluster(), authority{}, map[string][]byte{}, map[string][]byte{}
	must(t, a.fill(c, nil, start))
	firstCA, renewals := a.pair(clientCA), 0
	for now := start; now.Before(start.AddDate(8, 0, 0)); now = now.Add(20 * day) {
		oldNodes, oldUser := maps.Clone(nodes), maps.Clone(user)
		_, err := a.rotate(c, true, now)
		must(t, err)
		must(t, a.renewNodes(nodes, c, nil, now))
		must(t, a.renewClient(user, c, "alice", true, now))
		changed := !slices.Equal(oldNodes["tls.crt"], nodes["tls.crt"])
		if changed {
			renewals++
		} else if !slices.Equal(oldNodes["peer-ca.crt"], nodes["peer-ca.crt"]) {
			t.Fatalf("%v: the CAs changed, and the served certificate does not show it", now)
		}
		if now == start {
			continue
		}
		for _, n := range []map[string][]byte{oldNodes, nodes} {
			must(t, verify(n, "peer", oldNodes["peer-ca.crt"], x509.ExtKeyUsageServerAuth, now))
			must(t, verify(n, "peer", nodes["peer-ca.crt"], x509.ExtKeyUsageClientAuth, now))
			for _, u := range []map[string][]byte{oldUser, user} {
				must(t, verify(n, "tls", u["ca.crt"], x509.ExtKeyUsageServerAuth, now))
				must(t, verify(u, "tls", n["ca.crt"], x509.ExtKeyUsageClientAuth, now))
			}
		}
		if verify(user, "tls", nodes["peer-ca.crt"], x509.ExtKeyUsageClientAuth, now) == nil {
			t.Fatal("a client can act as a node")
		}
	}
	if a.rotating() || strings.Contains(string(nodes["ca.crt"]), string(firstCA.Cert)) || renewals < 36 ||
		renewals > 42 {
		t.Errorf("rotating %t, %d renewals; want a new CA, and one renewal in 80 days", a.rotating(), renewals)
	}
}

func TestRotationWaitsForNodesAndClients(t *testing.T) {
	c, a := sampleCluster(), authority{}
	must(t, a.fill(c, nil, start))
	c.Spec.TLS.CAGeneration++
	for _, s := range []struct {
		days   int
		loaded bool
		want   plan.CAStep
	}{
		{0, false, plan.AddCA}, {29, true, plan.AwaitClients}, {40, false, plan.AwaitNodes}, {40, true, plan.PromoteCA},
		{69, true, plan.AwaitClients}, {70, true, plan.DropCA}, {70, true, plan.KeepCA},
	} {
		if got, err := a.rotate(c, s.loaded, start.AddDate(0, 0, s.days)); got != s.want || err != nil {
			t.Fatalf("%+v: got %v, %v", s, got, err)
		}
	}
}

func TestSecretsChangeOnlyWhenTheyMust(t *testing.T) {
	c, a, nodes := sampleCluster(), authority{}, map[string][]byte{}
	must(t, a.fill(c, []byte("of the running nodes"), start))
	hosts := []string{"203.0.113.7", "2001:db8::1", "kafka-0.example.org"}
	must(t, a.renewNodes(nodes, c, hosts, start))
	before := maps.Clone(nodes)
	must(t, a.fill(c, nil, start.Add(day)))
	must(t, a.renewNodes(nodes, c, hosts, start.Add(day)))
	if !reflect.DeepEqual(before, nodes) || string(nodes[gossipKey]) != "of the running nodes" {
		t.Error("the nodes' Secret has changed")
	}
	must(t, a.renewNodes(nodes, c, append(hosts, "kafka-1.example.org"), start.Add(day)))
	pair, err := authority(nodes).pair("tls").Parse()
	if err != nil || pair.Leaf.VerifyHostname("kafka-1.example.org") != nil {
		t.Error("the certificate lacks a new host")
	}
}

func TestClientSettingsEscapeThePassword(t *testing.T) {
	c, a, data := sampleCluster(), authority{}, map[string][]byte{"password": []byte("a\"b\\ü\n")}
	must(t, a.fill(c, nil, start))
	must(t, a.renewClient(data, c, "alice", false, start))
	for key, want := range map[string]string{
		"sasl.jaas.config":      `password="a\"b\\ü";`,
		"client.properties":     `password="a\\"b\\\\\u00fc";` + "\n",
		"librdkafka.properties": "sasl.password=a\"b\\ü\n",
	} {
		if !strings.HasSuffix(string(data[key]), want) {
			t.Errorf("%s does not end with %q:\n%s", key, want, data[key])
		}
	}
	for _, password := range []string{"secret\nssl.ca.location=mine", " secret", "secret "} {
		data["password"] = []byte(password)
		if err := a.renewClient(data, c, "alice", false, start); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("password %q: %v", password, err)
		}
	}
}

func TestOwnersRejectForeignObjects(t *testing.T) {
	c := sampleCluster()
	other, earlier := sampleCluster(), sampleCluster()
	other.Name, earlier.UID = "d", "earlier"
	user := &api.ChronikUser{ObjectMeta: metav1.ObjectMeta{Name: "c-ca", UID: "user"}, Spec: api.UserSpec{Cluster: "c"}}
	of := func(o owner) *corev1.Secret {
		secret := &corev1.Secret{}
		o.stamp(secret)
		return secret
	}
	for name, test := range map[string]struct {
		owner  owner
		secret *corev1.Secret
		owns   bool
	}{
		"its own":                       {clusterOwner(c), of(clusterOwner(c)), true},
		"kept by an earlier cluster":    {dataOwner(c), of(dataOwner(earlier)), true},
		"about to be garbage":           {clusterOwner(c), of(clusterOwner(earlier)), false},
		"without labels":                {dataOwner(c), &corev1.Secret{}, false},
		"of another cluster":            {dataOwner(c), of(dataOwner(other)), false},
		"a user's, for the cluster":     {dataOwner(c), of(userOwner(user)), false},
		"the CA's, for a user so named": {userOwner(user), of(dataOwner(c)), false},
	} {
		if err := test.owner.check(test.secret); (err == nil) != test.owns {
			t.Errorf("%s: %v", name, err)
		}
	}
	c.Spec.Volumes = "delete"
	claim := of(dataOwner(c))
	c.Spec.Volumes = "keep"
	if before := len(claim.OwnerReferences); before != 1 {
		t.Errorf("%d owners with volumes: delete", before)
	}
	dataOwner(c).stamp(claim)
	if len(claim.OwnerReferences) != 0 {
		t.Error("volumes: keep leaves the owner")
	}
}

// TestTemplateIsStable fails when a change of the operator would restart every cluster. If that is intended, say so in
// the changelog and update the hash.
func TestTemplateIsStable(t *testing.T) {
	c := sampleCluster()
	hash := func() string { return podTemplate(c, true).Annotations[templateAnnotation] }
	const want = "3dd01134ff950bc5"
	c.Spec.Nodes, c.Spec.Volumes, c.Spec.Upgrade, c.Spec.TLS.CAGeneration = 5, "delete", "auto", 2
	c.Spec.Config = map[string]api.Value{minInSyncKey: "3"}
	if got := hash(); got != want {
		t.Errorf("the template's hash is %s", got)
	}
	c.Spec.Pod.Annotations = map[string]string{"restart": "1"}
	if hash() == want {
		t.Error("an annotation does not restart the pods")
	}
}

func TestArguments(t *testing.T) {
	c := sampleCluster()
	c.Spec.Config = map[string]api.Value{
		"super.users": "User:$(CHRONIK_GOSSIP_KEY)", "log.dirs": "a;chronik.security=open",
	}
	c.Spec.Listeners = []api.Listener{
		{Name: "out", Port: 9094, Type: plan.LoadBalancer, Host: "k{node}.example.org", AdvertisedPort: 443, TLS: true},
	}
	args := arguments(c, true)
	for _, want := range []string{
		`--set=super.users=User:CN=chronik-operator\;User:chronik-operator\;User:admin\;User:$$(CHRONIK_GOSSIP_KEY)`,
		`--set=log.dirs=a\;chronik.security=open`,
		`--listener=OUT=0.0.0.0:9094 auth=required tls=required advertise=k$(POD_INDEX).example.org:443`,
	} {
		if !slices.Contains(args, want) {
			t.Errorf("%s is not in %q", want, args)
		}
	}
}

func TestOrdinal(t *testing.T) {
	for name, want := range map[string]int{
		"c-12.x": 12, "c-0.x": 0, "c-01.x": -1, "c--1.x": -1, "c-1-0.x": -1, "3": -1, "c-3.y": -1,
	} {
		if got := ordinal(name, "c-", ".x"); got != want {
			t.Errorf("%s: got %d", name, got)
		}
	}
}

func TestACLsOfTheSchemaAreKnown(t *testing.T) {
	operations := strings.Fields("all read write create delete alter describe " +
		"describe_configs alter_configs cluster_action idempotent_write")
	for _, resource := range []string{"topic", "group", "cluster", "transactionalId"} {
		all := acls([]api.ACL{{Resource: resource, Operations: append(operations, "read"), Permission: "deny"}})
		for _, a := range all {
			if a.Resource < 2 || a.Operation < 2 || a.Permission < 2 || len(all) != len(operations) { // unknown, any
				t.Errorf("%s: %+v of %d", resource, a, len(all))
			}
		}
	}
}

func TestEveryNodeHasAMemoryLimit(t *testing.T) {
	amount := func(text string) *resource.Quantity { return new(resource.MustParse(text)) }
	for _, c := range []struct {
		spec                    api.Resources
		cpuRequest, memoryLimit string
	}{
		{api.Resources{}, "500m", "2Gi"},
		{api.Resources{Requests: api.Amounts{CPU: amount("2")}}, "2", "2Gi"},
		{api.Resources{Requests: api.Amounts{Memory: amount("8Gi")}}, "500m", "8Gi"},
		{api.Resources{Requests: api.Amounts{Memory: amount("1Gi")}, Limits: api.Amounts{Memory: amount("4Gi")}}, "500m", "4Gi"},
		{api.Resources{Limits: api.Amounts{CPU: amount("250m")}}, "0", "2Gi"}, // 500m would exceed the limit
	} {
		got := requirements(c.spec)
		if got.Requests.Cpu().String() != c.cpuRequest || got.Limits.Memory().String() != c.memoryLimit {
			t.Errorf("%+v: got %v, want a request of %s and a limit of %s", c.spec, got, c.cpuRequest, c.memoryLimit)
		}
	}
}

func TestResizeErrorIsObserved(t *testing.T) {
	claim := &corev1.PersistentVolumeClaim{}
	claim.Status.Conditions = []corev1.PersistentVolumeClaimCondition{{
		Type: corev1.PersistentVolumeClaimControllerResizeError, Status: corev1.ConditionTrue, Message: "quota exceeded",
	}}
	if got := claimState(0, claim, nil, start).ResizeError; got != "quota exceeded" {
		t.Errorf("the resize error is %q", got)
	}
}

func TestACLNamesAreReadAsInTheCLI(t *testing.T) {
	read := []string{"read"}
	star := acls([]api.ACL{{Resource: "group", Name: "shop*", Pattern: "literal", Operations: read}})
	prefix := acls([]api.ACL{{Resource: "group", Name: "shop", Pattern: "prefix", Operations: read}})
	if star[0] != prefix[0] {
		t.Errorf("shop* is %+v, want %+v", star, prefix)
	}
}

// A deletion that applies waits for the cluster, which is unavailable here. One that does not is done at once.
func TestDeletionOlderThanTheClusterKeepsTheTopic(t *testing.T) {
	c, r := &api.ChronikCluster{}, &api.ChronikTopic{}
	c.CreationTimestamp, r.Status.TopicID = metav1.Unix(1000, 0), "id"
	p := &topicPass{unavailable: pending("the cluster")}
	for at, applies := range map[int64]bool{999: false, 1000: false, 1001: true} {
		r.DeletionTimestamp = new(metav1.Unix(at, 0))
		if err := p.delete(t.Context(), r, c); (err != nil) != applies {
			t.Errorf("deleted at %d: %v", at, err)
		}
	}
}

func TestWrongImageIsReportedFromTheInitContainer(t *testing.T) {
	waits := func(name, reason string) []corev1.ContainerStatus {
		state := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}
		return []corev1.ContainerStatus{{Name: name, Image: "wrong", State: state}}
	}
	for reason, want := range map[string]string{"ErrImagePull": "image wrong cannot be pulled", "PodInitializing": ""} {
		pod := &corev1.Pod{Status: corev1.PodStatus{
			InitContainerStatuses: waits("zone", reason), ContainerStatuses: waits(containerName, "PodInitializing"),
		}}
		if got := problem(pod); got != want {
			t.Errorf("%s: got %q, want %q", reason, got, want)
		}
	}
}
