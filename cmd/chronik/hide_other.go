//go:build !linux

package main

import "io"

// hideInput does nothing: what is typed shows.
func hideInput(io.Reader) (show func()) { return func() {} }

// hasTerminal does not know.
func hasTerminal(any) bool { return false }
