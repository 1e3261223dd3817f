package radix

import (
	"maps"
	"testing"
)

func TestTxnLeavesItsTreeUnchanged(t *testing.T) {
	txn := New[int]().Txn()
	for i, key := range []string{"a", "ab", "b"} {
		txn.Insert([]byte(key), i)
	}
	before := txn.Commit()

	txn = before.Txn()
	if old, found := txn.Insert([]byte("ab"), 7); old != 1 || !found {
		t.Errorf("Insert replaced %d, %t; want 1, true", old, found)
	}
	if old, found := txn.Delete([]byte("c")); old != 0 || found {
		t.Errorf("Delete of a missing key returned %d, %t", old, found)
	}
	txn.Delete([]byte("a"))

	for tree, want := range map[*Tree[int]]map[string]int{before: {"a": 0, "ab": 1}, txn.Commit(): {"ab": 7}} {
		got := map[string]int{}
		for key, value := range tree.Root().All([]byte("a")) {
			got[string(key)] = value
		}
		if !maps.Equal(got, want) || tree.Len() != len(want)+1 {
			t.Errorf("%d keys, and %v start with a; want %v", tree.Len(), got, want)
		}
	}
}
