package apitypes

// Tenant is an isolated namespace that looks like a cluster to its users. Limits has only the limits that are set.
type Tenant struct {
	Name   string           `json:"name"`
	State  string           `json:"state"` // active, suspended, deleting
	Limits map[string]int64 `json:"limits"`
	Usage  map[string]int64 `json:"usage"` // the cluster-wide usage of some limits
}

// TenantChange is an update of a tenant. An empty State and omitted limits stay unchanged, and null removes a limit.
type TenantChange struct {
	Name   string            `json:"name"`
	State  string            `json:"state"` // active, suspended
	Limits map[string]*int64 `json:"limits"`
}

// Refusal is an error with a status of its own.
type Refusal struct {
	Status int
	Text   string
}

func (r *Refusal) Error() string { return r.Text }
