package plan

// CA is the state of a cluster's certificate authorities. A rotation has three steps, and each node and client must
// have the result of one before the next:
//
//	            trusted     signs
//	AddCA       old, new    old
//	PromoteCA   old, new    new
//	DropCA      new         new
type CA struct {
	Due                  bool // the spec asks for a new CA, or the current one is old
	Expired              bool // the current one; waiting then protects nothing
	HasNext, HasPrevious bool
	Loaded               bool // every node uses the result of the last step
	Overlapped           bool // clients, which cannot be observed, have had their time since the last step
}

// CAStep is a step of a rotation, or the reason for taking none.
type CAStep int

const (
	KeepCA CAStep = iota
	AwaitNodes
	AwaitClients
	AddCA
	PromoteCA
	DropCA
)

// NextCA returns the next step.
func NextCA(ca CA) CAStep {
	rotating := ca.HasNext || ca.HasPrevious
	switch {
	case !rotating && ca.Due:
		return AddCA
	case !rotating:
		return KeepCA
	case !ca.Expired && !ca.Loaded && !seeded(caStepsUnobserved):
		return AwaitNodes
	case !ca.Expired && !ca.Overlapped:
		return AwaitClients
	case ca.HasNext:
		return PromoteCA
	}
	return DropCA
}
