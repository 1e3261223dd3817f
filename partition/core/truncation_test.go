package core

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

var update = flag.Bool("update", false, "rewrite the transcripts in testdata")

// TestTruncation runs the cases in testdata/truncation.txt. In each, a follower whose log has diverged fetches until it
// equals the leader's. A log is written as its leader epochs with their start offsets, followed by its end offset.
func TestTruncation(t *testing.T) {
	const file = "testdata/truncation.txt"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	stanzas := strings.Split(strings.TrimSpace(string(text)), "\n\n")
	for i, stanza := range stanzas {
		given, want, _ := strings.Cut(stanza, "\n----")
		got := playTruncation(t, given)
		if got != strings.TrimSpace(want) && !*update {
			t.Errorf("%s\n----\n%s\n\nwanted:\n%s", given, got, want)
		}
		stanzas[i] = given + "\n----\n" + got
	}
	if *update {
		if err := os.WriteFile(file, []byte(strings.Join(stanzas, "\n\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// playTruncation does what partition.Replica and its leader do, with logs that are lists of epochs.
func playTruncation(t *testing.T, given string) string {
	t.Helper()
	leaderLog, followerLog := &epochLog{}, &epochLog{}
	hw, unclean := int64(0), AnyEpoch
	for line := range strings.Lines(given) {
		name, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch name {
		case "#":
		case "leader":
			leaderLog.parse(t, rest)
		case "follower":
			followerLog.parse(t, rest)
		case "high-watermark":
			scan(t, rest, "%d", &hw)
		case "unclean-election":
			scan(t, rest, "%d", &unclean)
		default:
			t.Fatalf("what is %q?", line)
		}
	}
	epoch := leaderLog.LatestEpoch()
	leader, follower := NewReplica[int](leaderLog), NewReplica[int](followerLog)
	now := time.Unix(1, 0)
	leader.Lead(1, View{Replicas: []int32{1, 2}, ISR: []int32{1}, LeaderEpoch: epoch, MinISR: 1}, now)
	follower.StartAt(hw)
	follower.Follow(Leadership{Epoch: epoch, Unclean: unclean})

	var out []string
	for range 10 {
		p, ok := follower.FetchPosition()
		if !ok {
			t.Fatal("the follower does not fetch")
		}
		asked := fmt.Sprintf("fetch from %d after epoch %d: ", p.From, p.LastEpoch)
		diverging, err := leader.AcceptFetch(&Fetch{Replica: 2, From: p.From, CurrentEpoch: p.Epoch, LastFetchedEpoch: p.LastEpoch, Now: now})
		switch {
		case errors.Is(err, ErrOffsetOutOfRange):
			if !follower.Restarts(p, leaderLog.start) {
				return strings.Join(append(out, asked+err.Error()), "\n")
			}
			*followerLog = epochLog{start: leaderLog.start, end: leaderLog.start}
			follower.Restarted(leaderLog.start)
			out = append(out, asked+"out of range, begin anew at "+fmt.Sprint(leaderLog.start))
		case err != nil:
			t.Fatal(err)
		case diverging != nil:
			to, err := follower.Truncation(*diverging)
			if err != nil {
				return strings.Join(append(out, asked+err.Error()), "\n")
			}
			followerLog.truncate(to)
			follower.Truncated()
			out = append(out, fmt.Sprintf("%sepoch %d ends at %d, truncate to %d, high watermark %d", asked, diverging.Epoch, diverging.End, to, follower.HighWatermark()))
		default:
			followerLog.copyFrom(leaderLog)
			return strings.Join(append(out, asked+"copy up to "+fmt.Sprint(followerLog.end), "log "+followerLog.String()), "\n")
		}
	}
	t.Fatalf("the follower never agrees with its leader:\n%s", strings.Join(out, "\n"))
	return ""
}

// epochLog is a log without records. It stores only the start offset of each leader epoch.
type epochLog struct {
	epochs     []EpochEnd // End is where the epoch begins
	start, end int64
}

// parse reads "1@0 3@100 end=120", with start=N if the log does not begin at 0.
func (l *epochLog) parse(t *testing.T, text string) {
	t.Helper()
	for _, word := range strings.Fields(text) {
		if e := (EpochEnd{}); strings.Contains(word, "@") {
			scan(t, word, "%d@%d", &e.Epoch, &e.End)
			l.epochs = append(l.epochs, e)
		} else if rest, ok := strings.CutPrefix(word, "start="); ok {
			scan(t, rest, "%d", &l.start)
		} else {
			scan(t, word, "end=%d", &l.end)
		}
	}
}

func scan(t *testing.T, text, format string, into ...any) {
	t.Helper()
	if _, err := fmt.Sscanf(text, format, into...); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
}

func (l *epochLog) String() string {
	var words []string
	for _, e := range l.epochs {
		words = append(words, fmt.Sprintf("%d@%d", e.Epoch, e.End))
	}
	return strings.Join(append(words, fmt.Sprintf("end=%d", l.end)), " ")
}

func (l *epochLog) StartOffset() int64   { return l.start }
func (l *epochLog) EndOffset() int64     { return l.end }
func (l *epochLog) DurableOffset() int64 { return l.end }

func (l *epochLog) LatestEpoch() LeaderEpoch {
	if len(l.epochs) == 0 {
		return AnyEpoch
	}
	return l.epochs[len(l.epochs)-1].Epoch
}

func (l *epochLog) EpochEnd(epoch LeaderEpoch) EpochEnd {
	if len(l.epochs) == 0 || epoch < 0 {
		return EpochEnd{-1, -1}
	}
	later := slices.IndexFunc(l.epochs, func(e EpochEnd) bool { return e.Epoch > epoch })
	switch later {
	case -1:
		return EpochEnd{l.LatestEpoch(), l.end}
	case 0:
		return EpochEnd{epoch, l.epochs[0].End}
	}
	return EpochEnd{l.epochs[later-1].Epoch, l.epochs[later].End}
}

func (l *epochLog) truncate(to int64) {
	l.end = to
	l.epochs = slices.DeleteFunc(l.epochs, func(e EpochEnd) bool { return e.End >= to })
}

func (l *epochLog) copyFrom(leader *epochLog) {
	for _, e := range leader.epochs {
		if e.Epoch > l.LatestEpoch() {
			l.epochs = append(l.epochs, EpochEnd{e.Epoch, max(e.End, l.end)})
		}
	}
	l.end = leader.end
}
