//go:build deployed

// Command pause holds the namespaces of a pod, like Kubernetes' own pause image, which the lab cannot download.
package main

import (
	"os"
	"os/signal"
	"syscall"
)

func main() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
}
