package budget

import "testing"

func TestMeter(t *testing.T) {
	pool := New(Options{}).NewPool("test", 16<<20)
	m := pool.Meter("a")
	for range 1000 {
		if err := m.Add(1000); err != nil {
			t.Fatal(err)
		}
	}
	if used := pool.Used(); used < m.Used() || used > m.Used()+meterStep {
		t.Errorf("%d bytes are reserved for %d that are counted", used, m.Used())
	}
	mark := m.Used()
	if err := m.Add(m.Most()); !IsPermanent(err) || m.Add(0) == nil {
		t.Errorf("above Most: %v, then %v; want a permanent error that stays", err, m.Err())
	}
	m.Rewind(mark)
	other, _ := pool.Reserve("b", 10<<20)
	if err := m.Add(6 << 20); err == nil || IsPermanent(err) {
		t.Errorf("beside another tenant: %v; want an error that is not permanent", err)
	}
	other.Release()
	m.Release()
	if pool.Used() != 0 || m.Err() != nil {
		t.Errorf("after Release: %d bytes reserved, error %v", pool.Used(), m.Err())
	}
}

func TestRetryDoesNotHelpIfOwnForksAreInTheWay(t *testing.T) {
	m := New(Options{}).NewPool("test", 16<<20).Meter("a")
	first, second := m.Fork(), m.Fork()
	if err := first.Add(m.Most() - 2*meterStep); err != nil {
		t.Fatal(err)
	}
	if err := second.Add(m.Most() - 2*meterStep); !IsPermanent(err) {
		t.Errorf("beside its own fork: %v; want a permanent error", err)
	}
	first.Release()
	second.Release()
	if err := second.Add(m.Most() - 2*meterStep); err != nil {
		t.Errorf("alone: %v", err)
	}
}
