package notify

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	requests, dropped *prometheus.CounterVec
}

func newMetrics(s *Service) *metrics {
	with := promauto.With(s.o.Registerer)
	with.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_notify_failing_targets",
		Help: "Notification targets that this node cannot use, or has not reached for a minute. chronik status says why.",
	}, func() float64 { return float64(len(s.failing())) })
	with.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_notify_queued_messages", Help: "Messages that this node has yet to deliver to their targets.",
	}, s.queued)
	return &metrics{
		requests: with.NewCounterVec(prometheus.CounterOpts{
			Name: "chronik_notify_requests_total", Help: "Requests to notification targets, by result: delivered or failed.",
		}, []string{"target", "result"}),
		dropped: with.NewCounterVec(prometheus.CounterOpts{
			Name: "chronik_notify_dropped_messages_total", Help: "Messages that did not fit into a queue, counted when their target is told of that.",
		}, []string{"target"}),
	}
}

func (s *Service) queued() (messages float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.groups {
		messages += float64(len(g.view.Queue))
	}
	return messages
}
