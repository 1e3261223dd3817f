package host

import (
	"errors"
	"os"
	"runtime"
	"time"
)

// Usage is the CPU time that was consumed up to one moment.
type Usage struct {
	At      time.Time
	Broker  time.Duration // of the broker's processes
	Self    time.Duration // of this process
	Machine time.Duration // of everything, time stolen by the hypervisor included
	Calls   int64         // the broker's read and write system calls, excluding sendfile
	Disks   Traffic       // of everything
}

// ReadUsage reads it for a broker that consists of these processes.
func ReadUsage(pids ...int) (Usage, error) {
	u := Usage{At: time.Now()}
	var errs []error
	add := func(to *time.Duration, used time.Duration, err error) { *to, errs = *to+used, append(errs, err) }
	for _, pid := range pids {
		used, err := ProcessCPU(pid)
		add(&u.Broker, used, err)
		calls, err := ioCalls(pid)
		u.Calls, errs = u.Calls+calls, append(errs, err)
	}
	self, err := ProcessCPU(os.Getpid())
	add(&u.Self, self, err)
	machine, err := MachineCPU()
	add(&u.Machine, machine, err)
	u.Disks, err = diskTraffic()
	errs = append(errs, err)
	return u, errors.Join(errs...)
}

// ForeignSince is which part of the machine's CPU was used by neither broker nor this process since an earlier moment, in 0 to
// 1. Writing back dirty pages is in it: the kernel does that on threads of its own.
func (u Usage) ForeignSince(earlier Usage) float64 {
	foreign := (u.Machine - earlier.Machine) - (u.Broker - earlier.Broker) - (u.Self - earlier.Self)
	whole := u.At.Sub(earlier.At) * time.Duration(runtime.NumCPU())
	return min(max(foreign.Seconds()/whole.Seconds(), 0), 1)
}
