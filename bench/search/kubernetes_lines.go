package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// kubernetesPods is how many pods log at a time. Now and then a new one replaces one of them.
const kubernetesPods = 240

// pod is the metadata that a shipper adds to each line of a container.
type pod struct {
	name, service, metadata string
	offset                  int // in its log file
}

// podMetadata ends inside the object log.
const podMetadata = `"kubernetes":{"pod":{"name":"{pod}","uid":"{uid}","ip":"{ip}"},"namespace":"{namespace}",` +
	`"node":{"name":"ip-10-0-{node}-17.eu-west-1.compute.internal"},"replicaset":{"name":"{service}-{template}"},` +
	`"labels":{"app":"{service}","version":"{version}","team":"team-{namespace}","pod-template-hash":"{template}"},` +
	`"container":{"name":"{service}"}},"host":{"name":"node-{node}"},"agent":{"type":"filebeat","version":"8.17.0"},` +
	`"container":{"id":"{container}","runtime":"containerd","image":{"name":"registry.example.com/{namespace}/{service}:{version}"}},` +
	`"cloud":{"provider":"aws","region":"eu-west-1","availability_zone":"eu-west-1{zone}"},` +
	`"log":{"file":{"path":"/var/log/containers/{pod}_{namespace}_{service}-{container}.log"},`

func newPod(rng *rand.Rand) *pod {
	hex := func(digits int) string {
		return fmt.Sprintf("%016x%016x%016x%016x", rng.Uint64(), rng.Uint64(), rng.Uint64(), rng.Uint64())[:digits]
	}
	number, node := skewed(rng, len(services)), rng.IntN(24)
	service, namespace := services[number], []string{"shop", "billing", "platform"}[number%3]
	template := fmt.Sprintf("%08x", uint32(number+1)*2654435761)
	p := &pod{name: service + "-" + template + "-" + hex(5), service: service}
	p.metadata = strings.NewReplacer(
		"{pod}", p.name, "{uid}", strings.Join([]string{hex(8), hex(4), hex(4), hex(4), hex(12)}, "-"), "{container}", hex(64),
		"{ip}", fmt.Sprintf("10.42.%d.%d", node, rng.IntN(256)), "{node}", fmt.Sprint(node), "{zone}", "abc"[node%3:][:1],
		"{service}", service, "{namespace}", namespace, "{template}", template, "{version}", fmt.Sprintf("1.%d.2", number),
	).Replace(podMetadata)
	return p
}

// kubernetesLine returns a function that generates lines of about 1.3 KB, as Filebeat ships them from Kubernetes. Half of those without an
// error have a long message. One in fifty has a stack trace, and one in a hundred arrives up to ten minutes late.
func kubernetesLine(long messageKinds) func(after time.Time) []byte {
	g, rng := newTracer(), rand.New(rand.NewPCG(8, 8))
	pods := make([]*pod, kubernetesPods)
	for i := range pods {
		pods[i] = newPod(rng)
	}
	return func(at time.Time) []byte {
		if rng.IntN(5000) == 0 {
			pods[rng.IntN(len(pods))] = newPod(rng)
		}
		if rng.IntN(100) == 0 {
			at = at.Add(-time.Duration(rng.Int64N(int64(10 * time.Minute))))
		}
		p, t, s, stream := pods[skewed(rng, len(pods))], g.nextTrace(), statements.pick(rng), "stdout"
		ms := latency(rng)
		message := t.message(rng, s, ms)
		if s.level == "error" {
			stream = "stderr"
		} else if rng.IntN(2) == 0 {
			message = long.next(rng)
		}
		if s.level == "error" && rng.IntN(5) < 2 {
			message += stackTrace(rng, p.service)
		}
		p.offset += len(message) + 120
		return fmt.Appendf(nil, `{"@timestamp":%q,"level":%q,"service":%q,"stream":%q,"message":%s,"trace_id":%q,"path":%q,`+
			`"duration_ms":%d,%s"offset":%d}}`, at.Add(time.Duration(rng.IntN(40e6))).Format("2006-01-02T15:04:05.000Z"),
			s.level, p.service, stream, quote(message), t.id, t.path, ms, p.metadata, p.offset)
	}
}

// stackTrace returns one of a service's few call stacks, from any of several lines.
func stackTrace(rng *rand.Rand, service string) string {
	var trace strings.Builder
	stack := rand.New(rand.NewPCG(uint64(len(service)), uint64(rng.IntN(6))))
	fmt.Fprintf(&trace, "\njava.lang.%s: the call failed\n\tat com.shop.%s.Client.send(Client.java:%d)", pick(stack, exceptions), service, 20+rng.IntN(40))
	for range 12 + stack.IntN(30) {
		fmt.Fprintf(&trace, "\n\tat com.shop.%s.%s.invoke(%[2]s.java:%d)", service, frames[stack.IntN(len(frames))], 20+stack.IntN(400))
	}
	return trace.String()
}
