package kafka

import (
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// The valid form of a client's software name and version (KIP-511).
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

// ApiVersions (18), v0-v5. KIP-35, 511, 584, 1242. Requests of a newer version never get here, because the connection
// responds to them in the v0 layout.
func (a *API) apiVersions(r *wire.Request) {
	if r.Body.(*kmsg.ApiVersionsRequest).ClientSoftwareName == javaClient && a.sendsElsewhere(r) {
		return
	}
	answerVersions(r, a.served, a.levels, a)
}

// answerVersions responds to ApiVersions. It works without an API, because other brokers connect before this node has
// metadata.
func answerVersions(r *wire.Request, served []wire.Range, levels raftmeta.Levels, a *API) {
	req := r.Body.(*kmsg.ApiVersionsRequest)
	resp := kmsg.NewApiVersionsResponse()
	resp.FinalizedFeaturesEpoch = -1
	resp.ErrorCode = checkHandshake(req, r.Session, a)
	if resp.ErrorCode == 0 {
		addFeatures(&resp, req.Version, levels, a)
		for _, one := range served {
			key := kmsg.NewApiVersionsResponseApiKey()
			key.ApiKey, key.MinVersion, key.MaxVersion = one.Key, one.Min, one.Max
			resp.ApiKeys = append(resp.ApiKeys, key)
		}
		if req.Version >= 3 {
			r.UpdateSession(func(s *wire.Session) {
				s.ClientSoftwareName, s.ClientSoftwareVersion = shortened(req.ClientSoftwareName), shortened(req.ClientSoftwareVersion)
			})
		}
	}
	r.Reply(&resp)
}

// shortened returns a truncated copy of a text for the connection to keep.
func shortened(text string) string { return strings.Clone(text[:min(len(text), 255)]) }

// checkHandshake validates the client's software name and the broker that it expects to reach, and returns an error
// code.
func checkHandshake(req *kmsg.ApiVersionsRequest, s *wire.Session, a *API) int16 {
	if req.Version >= 3 && !(softwareName.MatchString(req.ClientSoftwareName) && softwareName.MatchString(req.ClientSoftwareVersion)) {
		return kerr.InvalidRequest.Code
	}
	if req.Version < 5 || a == nil || s.Principal == authz.Local { // a client on the local socket cannot reach the other brokers
		return 0
	}
	named, numbered := req.ClusterID != nil, req.NodeID >= 0
	switch {
	case named != numbered:
		return kerr.InvalidRequest.Code
	case named && (!isClusterID(a.meta.Image(), *req.ClusterID) || req.NodeID != a.nodeID):
		return kerr.RebootstrapRequired.Code
	}
	return 0
}

// isClusterID reports whether some tenant sees the cluster under this ID. The client has not authenticated yet.
func isClusterID(img *raftmeta.Image, id string) bool {
	if id == img.ClusterID().String() {
		return true
	}
	for t := range img.Tenants() {
		if id == img.ClusterIDOf(t.Name).String() {
			return true
		}
	}
	return false
}
