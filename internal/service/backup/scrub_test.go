package backup

import (
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestVerificationIsRareWhereReadsCost(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	const week = 7 * 24 * time.Hour
	for _, c := range []struct {
		class  string
		static map[string]string
		want   time.Duration
	}{
		{"", nil, week},
		{"STANDARD", nil, week},
		{"STANDARD_IA", nil, rareVerification},
		{"GLACIER_IR", map[string]string{"backup.verify.interval.ms": "604800000"}, week},
	} {
		store, err := objstore.Open("s3://bucket?endpoint=http://127.0.0.1:1&storage-class=" + c.class) // it makes no request
		testutil.Must(t, err)
		if got := verifyInterval(config.ResolveBroker(config.Layers{Static: c.static}), store); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
