package fleet

import (
	"fmt"
	"os"
	"syscall"
)

// MountSmall mounts a tmpfs of the given size at dir. It needs root.
func MountSmall(dir string, bytes int64) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := syscall.Mount("chronik-small", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=0755", bytes)); err != nil {
		return fmt.Errorf("mount a small file system on %s, which needs root (CAP_SYS_ADMIN): %w", dir, err)
	}
	return nil
}

// Unmount removes such a file system and its content. It stays alive while a process uses it.
func Unmount(dir string) error {
	if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
		return fmt.Errorf("unmount %s: %w", dir, err)
	}
	return nil
}
