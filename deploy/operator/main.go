// Command chronik-operator runs Chronik clusters on Kubernetes, and manages their topics and users. See docs/kubernetes/operator.md.
//
// It is a module of its own, so that programs that embed a node do not depend on Kubernetes' libraries.
package main

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/client/config"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager/signals"

	"github.com/chronik-stream/chronik/deploy/operator/internal/controller"
)

var version = "dev"

func main() {
	var options controller.Options
	namespaces := flag.String("namespaces", "", "comma-separated namespaces to watch; default: all")
	flag.StringVar(&options.HealthAddress, "health-listen", ":8081", "address of /healthz and /readyz; 0: none")
	flag.StringVar(&options.MetricsAddress, "metrics-listen", ":8080", "address of /metrics; 0: none")
	showVersion := flag.Bool("version", false, "print the version")
	flag.Parse()
	switch {
	case *showVersion:
		fmt.Println("chronik-operator", version)
		return
	case flag.NArg() > 0:
		flag.Usage()
		os.Exit(2)
	}
	options.Namespaces = strings.FieldsFunc(*namespaces, func(r rune) bool { return r == ',' || r == ' ' })

	logger := logr.FromSlogHandler(slog.NewTextHandler(os.Stderr, nil))
	log.SetLogger(logger)
	klog.SetLogger(logger)
	logger.Info("starting", "version", version, "namespaces", options.Namespaces)
	kubernetes, err := config.GetConfig()
	if err == nil {
		err = controller.Run(signals.SetupSignalHandler(), kubernetes, options)
	}
	if err != nil {
		logger.Error(err, "the operator failed")
		os.Exit(1)
	}
}
