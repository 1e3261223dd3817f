package plan

// Finalizes reports whether a topic's resource must wait for the operator before it disappears. A finalizer that cannot
// be served blocks the deletion of its namespace, so there is one only while there is something to delete.
func Finalizes(deleteTopic, clusterExists bool) bool {
	return deleteTopic && clusterExists || seeded(alwaysFinalize)
}
