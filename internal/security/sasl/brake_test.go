package sasl

import (
	"net/netip"
	"testing"
	"time"
)

func TestLoginRateLimiter(t *testing.T) {
	b, now := &Brake{}, time.Unix(1_000_000, 0)
	from := netip.MustParseAddr("192.0.2.1")
	for i, want := range []time.Duration{0, 0, 0, 0, 100, 200, 400, 800, 1600, 3200, 5000, 5000} {
		if got := b.Failed(from, now); got != want*time.Millisecond {
			t.Errorf("failure %d waits %v, want %v ms", i+1, got, int(want))
		}
	}
	if got := b.Failed(netip.MustParseAddr("192.0.2.2"), now); got != 0 {
		t.Errorf("another address waits %v", got)
	}
	if got := b.Failed(netip.MustParseAddr("::ffff:192.0.2.1"), now); got != mostDelay {
		t.Errorf("the same address in IPv6 waits %v", got)
	}
	if got := b.Failed(from, now.Add(forgetAfter)); got != 0 {
		t.Errorf("after a rest: %v", got)
	}
	for range 10 {
		b.Failed(from, now)
	}
	b.Succeeded(from)
	if b.Failed(from, now) != 0 {
		t.Error("a success does not end the row")
	}
	for range 5 {
		b.Failed(netip.MustParseAddr("2001:db8::1"), now)
	}
	if b.Failed(netip.MustParseAddr("2001:db8::ffff:1"), now) == 0 || b.Failed(netip.MustParseAddr("2001:db8:0:1::1"), now) != 0 {
		t.Error("an IPv6 network is not one address")
	}
}

// TestLoginRateLimiterIsBounded checks that an attacker with many addresses can neither exhaust memory nor evict an address that
// keeps guessing.
func TestLoginRateLimiterIsBounded(t *testing.T) {
	b, now := &Brake{}, time.Unix(1_000_000, 0)
	guesser := netip.MustParseAddr("192.0.2.1")
	for i := range maxLimited + 100 {
		now = now.Add(time.Millisecond)
		b.Failed(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), now)
		if i%1000 == 0 {
			b.Failed(guesser, now)
		}
	}
	if len(b.failed) != maxLimited {
		t.Errorf("%d addresses are known", len(b.failed))
	}
	if b.Failed(guesser, now) == 0 {
		t.Error("the guesser is forgotten")
	}
}
