package controller

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
)

func serviceHost(c *api.ChronikCluster) string { return c.Name + "." + c.Namespace + ".svc" }

func bootstrapServers(c *api.ChronikCluster) string {
	return fmt.Sprint(serviceHost(c), ":", admin.KafkaPort)
}

func podName(c *api.ChronikCluster, node int) string { return c.Name + "-" + strconv.Itoa(node) }

func podHost(c *api.ChronikCluster, node int) string { return podName(c, node) + "." + serviceHost(c) }

// ordinal returns the number between a prefix and a suffix, or -1.
func ordinal(name, prefix, suffix string) int {
	digits := strings.TrimSuffix(strings.TrimPrefix(name, prefix), suffix)
	if n, err := strconv.Atoi(digits); err == nil && n >= 0 && name == prefix+strconv.Itoa(n)+suffix {
		return n
	}
	return -1
}

// listPods returns a cluster's pods by node.
func (k *kube) listPods(ctx context.Context, c *api.ChronikCluster) (map[int]*corev1.Pod, error) {
	var list corev1.PodList
	if err := k.listOf(ctx, c, &list); err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	pods := map[int]*corev1.Pod{}
	for i := range list.Items {
		if node := ordinal(list.Items[i].Name, c.Name+"-", ""); node >= 0 {
			pods[node] = &list.Items[i]
		}
	}
	return pods, nil
}

var errNoController = errors.New("the nodes have no controller")

// connect returns a connection to the controller, which has the newest metadata.
func connect(
	ctx context.Context, c *api.ChronikCluster, pods map[int]*corev1.Pod, config *tls.Config,
) (*admin.Conn, error) {
	var ready, starting []int
	for _, node := range slices.Sorted(maps.Keys(pods)) {
		switch pod := pods[node]; {
		case isReady(pod) && pod.DeletionTimestamp == nil:
			ready = append(ready, node)
		case isRunning(pod) && c.Status.ClusterID != "": // before a cluster forms, its nodes let connections time out
			starting = append(starting, node)
		}
	}
	queue, asked := append(ready, starting...), map[int]bool{}
	failure := errors.New("no pod is ready")
	for len(queue) > 0 && len(asked) < 6 {
		node := queue[0]
		queue = queue[1:]
		if asked[node] || pods[node] == nil || pods[node].Status.PodIP == "" {
			continue
		}
		asked[node] = true
		conn, err := admin.Dial(pods[node].Status.PodIP, config)
		if err != nil {
			return nil, err
		}
		host, err := conn.Controller(ctx)
		controller := ordinal(host, c.Name+"-", "."+serviceHost(c))
		if controller == node {
			return conn, nil
		}
		conn.Close()
		switch {
		case err != nil && len(asked) == 1:
			failure = fmt.Errorf("pod %s: %w", podName(c, node), err)
		case err != nil:
		case controller < 0:
			failure = errNoController
		default:
			queue = slices.Insert(queue, 0, controller)
			failure = fmt.Errorf("the controller, pod %s, does not respond", podName(c, controller))
		}
	}
	return nil, failure
}

// session is what the reconcilers of topics and users need of a cluster.
type session struct {
	*admin.Conn
	cluster   *api.ChronikCluster
	authority authority
}

// findCluster returns the cluster of a key, or nil if there is none or it is being deleted.
func (k *kube) findCluster(ctx context.Context, key client.ObjectKey) (*api.ChronikCluster, error) {
	c := &api.ChronikCluster{}
	err := k.Get(ctx, key, c)
	if apierrors.IsNotFound(err) || c.DeletionTimestamp != nil {
		return nil, nil
	}
	return c, err
}

// hasStarted reports whether a cluster, which may be nil, has ever formed. If not, a topic or user that is ready has
// that status from an earlier cluster of the same name.
func hasStarted(c *api.ChronikCluster) bool { return c != nil && c.Status.ClusterID != "" }

// open connects to a cluster, which may be nil. If it cannot, the error says what topics and users are waiting for.
func (k *kube) open(ctx context.Context, c *api.ChronikCluster, name string) (*session, error) {
	switch {
	case c == nil:
		return nil, blocked("ChronikCluster " + name + " to be created in this namespace")
	case c.Spec.Paused:
		return nil, pending("ChronikCluster " + name + " to be resumed")
	case !hasStarted(c):
		return nil, pending("ChronikCluster " + name + " to start")
	}
	var secret corev1.Secret
	pods, err := k.listPods(ctx, c)
	if err == nil {
		err = k.load(ctx, dataOwner(c), c.Name+"-ca", &secret)
	}
	s := &session{cluster: c, authority: secret.Data}
	var config *tls.Config
	if err == nil {
		config, err = s.authority.operatorTLS(c, time.Now())
	}
	if err == nil {
		s.Conn, err = connect(ctx, c, pods, config)
	}
	if err != nil { // the cluster's status has the cause, which changes too often to write it to 1,000 topics
		return nil, pending("ChronikCluster " + name + " to be available")
	}
	return s, nil
}
