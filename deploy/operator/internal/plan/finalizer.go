package plan

import "time"

// Finalizes reports whether a topic's resource must wait for the operator before it disappears. A finalizer that cannot
// be served blocks the deletion of its namespace, so there is one only while there is something to delete.
func Finalizes(deleteTopic, clusterExists bool) bool {
	return deleteTopic && clusterExists || seeded(alwaysFinalize)
}

// Deletes reports whether the deletion of a topic's resource applies to the topic. One that is not newer than the
// cluster's resource was left over when the operator and the cluster were uninstalled, and a reinstall continues with
// the data. Both times are the API server's, in whole seconds.
func Deletes(requested, clusterCreated time.Time) bool { return requested.After(clusterCreated) }
