package records

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestLedgerSaysWhereToGoOn(t *testing.T) {
	outcome := func(fates string) *ledger { // + stored, - failed, ? no response
		l := newLedger()
		for i, fate := range fates {
			answer := l.add(i+1, []byte("x"))
			switch fate {
			case '+':
				answer(nil, nil)
			case '-':
				answer(nil, kerr.MessageTooLarge)
			}
		}
		return l
	}
	for fates, want := range map[string]string{
		"":       "No line is known to be stored. Go on from line 1.",
		"-":      "No line is known to be stored. Go on from line 1.",
		"+":      "Line 1 is stored. Go on from line 2.",
		"+++--":  "Lines 1 to 3 are stored. Go on from line 4.",
		"+++-+":  "Lines 1 to 3 are stored. Go on from line 4. Of the lines after it 1 are stored, too, and would be there twice.",
		"++-??+": "Lines 1 to 2 are stored. Go on from line 3. Of the lines after it 1 are stored, too, and would be there twice. 2 more may be: the node has not answered yet.",
	} {
		if got := outcome(fates).state(false); got != want {
			t.Errorf("%s: %q, want %q", fates, got, want)
		}
	}
}
