//go:build !linux

package main

import "io"

// hideInput does nothing on this platform, so typed input is visible.
func hideInput(io.Reader) (show func()) { return func() {} }

// hasTerminal cannot detect a terminal on this platform.
func hasTerminal(any) bool { return false }
