package raftmeta

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitLooksOnceMoreWhenItsTimeIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, until := &Node{feed: newFeed()}, time.Now().Add(time.Second)
		if !n.Await(t.Context(), until, func(*Image) bool { return !time.Now().Before(until) }) {
			t.Error("the metadata are as wanted, and Await says that they are not")
		}
	})
}
