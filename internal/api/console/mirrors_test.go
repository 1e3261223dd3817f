package console

import (
	"reflect"
	"testing"

	"github.com/chronik-stream/chronik/internal/service/mirror"
)

func TestOnlySuperUsersSeeTheDetailsOfAMirror(t *testing.T) {
	status := mirror.Topic{Source: "old", State: mirror.Unreachable, Lag: -1, SyncError: "sync", Partitions: []mirror.Partition{
		{State: mirror.Copying, SkippedOffsets: 3, Damage: "a segment is corrupt"},
		{State: mirror.Unreachable, Detail: "address", SkippedOffsets: 4},
		{State: mirror.SourceFile, Detail: "path"},
		{State: mirror.Unreachable, Detail: "address"},
	}}
	want := &mirrorLine{
		Source: "old", State: mirror.Unreachable, Damaged: true, SkippedOffsets: 7, SyncFailed: true,
		Stops: []mirrorStop{{mirror.Unreachable, 2, ""}, {mirror.SourceFile, 1, ""}},
	}
	if got := mirrorLineOf(status, false); !reflect.DeepEqual(got, want) {
		t.Errorf("an ordinary user sees %+v, want %+v", got, want)
	}
	want.SyncDetail, want.Stops[0].Detail, want.Stops[1].Detail = "sync", "address", "path"
	if got := mirrorLineOf(status, true); !reflect.DeepEqual(got, want) {
		t.Errorf("a super user sees %+v, want %+v", got, want)
	}
}
