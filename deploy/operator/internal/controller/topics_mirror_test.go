package controller

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
	"github.com/chronik-stream/chronik/deploy/operator/internal/plan"
)

func TestMirrorSourcesAreMounted(t *testing.T) {
	c := sampleCluster()
	c.Spec.MirrorSources = "sources"
	pod := podTemplate(c, true).Spec
	volume, node := pod.Volumes[len(pod.Volumes)-1], pod.Containers[0]
	if secret := volume.Secret; secret.SecretName != "sources" || secret.Optional == nil || !*secret.Optional {
		t.Errorf("the volume is %+v", volume)
	}
	mount := node.VolumeMounts[len(node.VolumeMounts)-1]
	if mount.Name != volume.Name || mount.MountPath != "/mirror-sources" || !slices.Contains(node.Args, "--mirror-sources=/mirror-sources") {
		t.Errorf("mounts %+v, arguments %q", node.VolumeMounts, node.Args)
	}
}

func TestNotifyTargetsAreMounted(t *testing.T) {
	c := sampleCluster()
	c.Spec.NotifyTargets = "targets"
	pod := podTemplate(c, true).Spec
	volume, node := pod.Volumes[len(pod.Volumes)-1], pod.Containers[0]
	mount := node.VolumeMounts[len(node.VolumeMounts)-1]
	if volume.Secret.SecretName != "targets" || mount.Name != volume.Name || !slices.Contains(node.Args, "--notify-targets="+mount.MountPath) {
		t.Errorf("volume %+v, mounts %+v, arguments %q", volume, node.VolumeMounts, node.Args)
	}
}

// The pass has no session, so any request to the cluster fails the test.
func TestMirrorTopicIsLeftToItsSource(t *testing.T) {
	for want, spec := range map[string]api.TopicSpec{
		"":                        {Partitions: 2, Config: map[string]api.Value{"cleanup.policy": "compact, delete"}},
		"spec.partitions to be 2": {Partitions: 3},
		`retention.ms in spec.config to be "1000"`: {Config: map[string]api.Value{"retention.ms": "5", "segment.ms": "5"}},
	} {
		p := &topicPass{configs: map[string]map[string]string{"orders": {
			mirrorSourceKey: "old", "retention.ms": "1000", "cleanup.policy": "compact,delete",
		}}}
		p.topics = map[string]admin.Topic{"orders": {Partitions: make([]plan.Partition, 2)}}
		spec.Name, spec.Adopt = "orders", true
		r := &api.ChronikTopic{Spec: spec}
		r.Status.Configs = []string{mirrorSourceKey, "retention.ms"} // of an earlier spec
		reason, waitingFor := explain(p.apply(t.Context(), r))
		if (reason == "Blocked") != (want != "") || !strings.HasPrefix(waitingFor, want) {
			t.Errorf("%+v: %s, waiting for %q", spec, reason, waitingFor)
		}
		if want == "" && (reason != "Ready" || slices.Contains(r.Status.Configs, "retention.ms")) {
			t.Errorf("%s, and %v would be reset after the promotion", reason, r.Status.Configs)
		}
	}
}

// The pass has no session, so an attempt to create the topic fails the test.
func TestDeletedMirrorTopicIsNotCreatedAgain(t *testing.T) {
	for _, adopt := range []bool{false, true} {
		r := &api.ChronikTopic{Spec: api.TopicSpec{Name: "orders", Adopt: adopt}}
		existing := func(configs map[string]string) *topicPass {
			return &topicPass{topics: map[string]admin.Topic{"orders": {}}, configs: map[string]map[string]string{"orders": configs}}
		}
		if err := existing(map[string]string{mirrorSourceKey: "old"}).apply(t.Context(), r); (err == nil) != adopt {
			t.Fatalf("adopt is %t: %v", adopt, err)
		}
		reason, waitingFor := explain(new(topicPass).apply(t.Context(), r))
		if reason != "Blocked" || !strings.Contains(waitingFor, "chronik mirror add") {
			t.Errorf("%s, waiting for %q", reason, waitingFor)
		}
		if err := existing(nil).apply(t.Context(), r); (err == nil) != adopt || r.Status.MirrorSource != "" {
			t.Errorf("after the promotion, the source is %q: %v", r.Status.MirrorSource, err)
		}
	}
}

func TestLocalConfigsOfAMirrorTopicChange(t *testing.T) {
	change := admin.ConfigChange{"retention.ms": new("5"), "search.enable": nil, "cleanup.policy": nil}
	must(t, yieldToMirror(map[string]string{mirrorSourceKey: "old", mirrorKeepKey: "true"}, change, 2, 0))
	if got := slices.Sorted(maps.Keys(change)); !slices.Equal(got, []string{"retention.ms", "search.enable"}) {
		t.Errorf("the change has %v", got)
	}
}

func TestMirroredConfigsAreTheBrokers(t *testing.T) {
	text, err := os.ReadFile("../../../../internal/base/config/mirror.go")
	must(t, err)
	for name, ours := range map[string][]string{"mirroredRetention": mirroredRetention, "mirroredAlways": mirroredAlways} {
		list := regexp.MustCompile(name + ` += \[\]string\{[^}]*\}`).FindString(string(text))
		if theirs := regexp.MustCompile(`[a-z]+(\.[a-z]+)+`).FindAllString(list, -1); !slices.Equal(ours, theirs) {
			t.Errorf("%s is %v, and %v in the broker", name, ours, theirs)
		}
	}
}
