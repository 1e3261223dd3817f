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
	Machine time.Duration // of all processes, including time stolen by the hypervisor
	Calls   int64         // the broker's read and write system calls, excluding sendfile
	Disks   Traffic       // of all processes
}

// ReadUsage returns the usage of a broker that consists of these processes.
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

// ForeignSince returns the fraction of the machine's CPU that other processes have used since earlier. It includes the
// kernel's writeback threads.
func (u Usage) ForeignSince(earlier Usage) float64 {
	foreign := (u.Machine - earlier.Machine) - (u.Broker - earlier.Broker) - (u.Self - earlier.Self)
	whole := u.At.Sub(earlier.At) * time.Duration(runtime.NumCPU())
	return min(max(foreign.Seconds()/whole.Seconds(), 0), 1)
}
