package plan

// bug names a seeded bug. Each is a failure that another operator has had, and exists only in builds with the tag
// "mutant", where the simulation must catch it.
type bug string

const (
	readyMeansInSync      bug = "ready-means-in-sync"      // a restart follows a pod that is ready, but lags
	brokenPodsWait        bug = "broken-pods-wait"         // a broken pod stops the roll that would repair it
	rollIgnoresOthers     bug = "roll-ignores-others"      // a roll continues while another pod is not ready
	ordinalIsBrokerID     bug = "ordinal-is-broker-id"     // the wrong broker is drained
	deleteByOrdinal       bug = "delete-by-ordinal"        // a volume is identified by its name, not by its broker
	resizeRestartsAtOnce  bug = "resize-restarts-at-once"  // an online expansion costs a restart
	caStepsUnobserved     bug = "ca-steps-unobserved"      // a CA rotation does not wait for the nodes
	alwaysFinalize        bug = "always-finalize"          // a finalizer blocks the deletion of a namespace
	nodePortNotAdvertised bug = "node-port-not-advertised" // clients are told the pod's port
)
