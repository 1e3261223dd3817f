package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// DescribeUserScramCredentials (50), v0. KIP-554. It lists the users and their mechanisms, but nothing that helps to
// guess passwords. Without names, it lists all users.
func (a *API) describeUserScramCredentials(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeUserSCRAMCredentialsRequest)
	resp := kmsg.NewDescribeUserSCRAMCredentialsResponse()
	img := a.meta.Image()
	if len(req.Users) == 0 {
		for user := range img.Users(r.Session.Tenant) {
			resp.Results = append(resp.Results, describedUser(user, false))
		}
	}
	users, repeated := distinct(req.Users, func(u *kmsg.DescribeUserSCRAMCredentialsRequestUser) string { return u.Name })
	for _, asked := range users {
		result := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
		user, ok := img.User(r.Session.Tenant, asked.Name)
		switch {
		case repeated[asked.Name]:
			result.ErrorCode, result.ErrorMessage = kerr.DuplicateResource.Code, nullable("the request names the user more than once")
		case !ok:
			result.ErrorCode, result.ErrorMessage = kerr.ResourceNotFound.Code, nullable("there is no such user")
		default:
			result = describedUser(user, has(&asked.UnknownTags, SaltTag))
		}
		result.User = asked.Name
		resp.Results = append(resp.Results, result)
	}
	r.Reply(&resp)
}

func describedUser(user *raftmeta.User, withSalt bool) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	result := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
	result.User = user.Name
	for _, c := range user.Credentials {
		info := kmsg.NewDescribeUserSCRAMCredentialsResponseResultCredentialInfo()
		info.Mechanism, info.Iterations = int8(c.Mechanism), c.Iterations
		if withSalt {
			info.UnknownTags.Set(SaltTag, c.Salt)
		}
		result.CredentialInfos = append(result.CredentialInfos, info)
	}
	return result
}

func has(tags *kmsg.Tags, wanted uint32) (found bool) {
	tags.Each(func(tag uint32, _ []byte) { found = found || tag == wanted })
	return found
}
