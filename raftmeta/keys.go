package raftmeta

import (
	"encoding/binary"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Keys of the radix trees. A tenant name cannot contain NUL, so the first NUL ends it. A group ID can contain any byte,
// so it is prefixed with its length if more follows.

// keyBuffer is what a lookup reserves on its stack; longer keys go to the heap.
const keyBuffer = 128

func appendNameKey(dst []byte, tenant, name string) []byte {
	dst = append(dst, tenant...)
	dst = append(dst, 0)
	return append(dst, name...)
}

// appendPrincipalKey appends the key prefix of all ACLs of a principal. It is unambiguous, because a principal cannot
// contain NUL.
func appendPrincipalKey(dst []byte, tenant, principal string) []byte {
	return append(appendNameKey(dst, tenant, principal), 0)
}

// appendACLKey appends an ACL's key, which contains all its fields.
func appendACLKey(dst []byte, a *ACL) []byte {
	c := coder{buf: appendPrincipalKey(dst, a.Tenant, a.Principal)}
	aclRest(&c, a)
	return c.buf
}

func appendNormalisedKey(dst []byte, tenant, name string) []byte {
	start := len(dst) + len(tenant) + 1
	dst = appendNameKey(dst, tenant, name)
	for i := start; i < len(dst); i++ {
		if dst[i] == '.' {
			dst[i] = '_'
		}
	}
	return dst
}

func appendBrokerKey(dst []byte, id int32) []byte {
	return binary.BigEndian.AppendUint32(dst, uint32(id))
}

// ofTenant is a flag in the resource type. It means that a tenant precedes the name.
const ofTenant = 0x80

func appendConfigKey(dst []byte, key ConfigKey) []byte {
	if key.Tenant != "" {
		return appendNameKey(append(dst, byte(key.Type)|ofTenant), key.Tenant, key.Name)
	}
	dst = append(dst, byte(key.Type))
	return append(dst, key.Name...)
}

// splitConfigKey undoes appendConfigKey.
func splitConfigKey(key []byte) ConfigKey {
	if key[0]&ofTenant == 0 {
		return ConfigKey{Type: ResourceType(key[0]), Name: string(key[1:])}
	}
	tenant, name, _ := strings.Cut(string(key[1:]), "\x00")
	return ConfigKey{ResourceType(key[0] &^ ofTenant), name, tenant}
}

// appendOffsetPrefix appends the key prefix of all offsets of a group.
func appendOffsetPrefix(dst []byte, tenant, group string) []byte {
	dst = append(dst, tenant...)
	dst = append(dst, 0)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(group)))
	return append(dst, group...)
}

func appendOffsetKey(dst []byte, tenant, group string, topic uuid.ID, partition int32) []byte {
	dst = appendOffsetPrefix(dst, tenant, group)
	dst = append(dst, topic[:]...)
	return binary.BigEndian.AppendUint32(dst, uint32(partition))
}

func appendTopicGroupKey(dst []byte, topic uuid.ID, tenant, group string) []byte {
	dst = append(dst, topic[:]...)
	return appendNameKey(dst, tenant, group)
}

// splitTopicGroupKey undoes appendTopicGroupKey.
func splitTopicGroupKey(key []byte) (tenant, group string) {
	tenant, group, _ = strings.Cut(string(key[len(uuid.ID{}):]), "\x00")
	return tenant, group
}
