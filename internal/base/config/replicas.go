package config

import (
	"strconv"
	"strings"
)

// ReplicaList names replicas of a topic as PARTITION:BROKER, with commas between them, or all of them as *.
type ReplicaList string

// Has reports whether the list names the replica of a partition on a broker.
func (l ReplicaList) Has(partition, broker int32) bool {
	if l == "" || l == "*" {
		return l == "*"
	}
	for replica := range strings.SplitSeq(string(l), ",") {
		number, id, _ := strings.Cut(replica, ":")
		if is(number, partition) && is(id, broker) {
			return true
		}
	}
	return false
}

func is(text string, n int32) bool {
	v, err := strconv.ParseInt(text, 10, 32)
	return err == nil && int32(v) == n
}

// replicaList accepts a valid ReplicaList.
func replicaList() option {
	return accepts("[PARTITION:BROKER,…, *]", func(v value) bool {
		if v.text == "*" {
			return true
		}
		for _, replica := range v.list {
			partition, broker, ok := strings.Cut(replica, ":")
			if replica != "" && !(ok && digits(partition) && digits(broker)) {
				return false
			}
		}
		return true
	})
}

func digits(s string) bool {
	return s != "" && strings.Trim(s, "0123456789") == ""
}
