package wire

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// tryRead is the callback of a raw read. It returns false to wait for readability, after releasing the buffer of an idle
// connection. It must not block, because closing the connection waits for it.
func (f *frameReader) tryRead(fd uintptr) bool {
	if !f.room() {
		f.result = readNoMemory
		return true
	}
	for {
		n, err := unix.Read(int(fd), f.cur.b[f.w:])
		switch {
		case n > 0:
			f.w += n
			f.result = readSome
			return true
		case err == unix.EINTR:
		case err == unix.EAGAIN:
			if f.clock.mustWake(f.w > f.r) {
				f.result = readMustPark
				return true
			}
			f.park()
			return false
		case err != nil:
			f.result, f.resultErr = readFailed, os.NewSyscallError("read", err)
			return true
		default:
			f.result, f.resultErr = readFailed, io.EOF
			return true
		}
	}
}
