package serve

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/chronik-stream/chronik/partition/log"
)

func TestASignalExcusesNoFailureOfAStartingNode(t *testing.T) {
	for err, want := range map[error]bool{
		fmt.Errorf("wait to be activated: %w", context.Canceled): false,
		errors.Join(context.Canceled, log.ErrDirFailed):          true,
		errors.New("open logs: input/output error"):              true,
	} {
		if failedToStart(err) != want {
			t.Errorf("%v counts as a failure: %v", err, !want)
		}
	}
}
