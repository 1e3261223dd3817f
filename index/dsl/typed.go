package dsl

import (
	"net"
	"net/netip"
	"strings"
	"time"
)

// maxTyped bounds the bytes that are examined for each word.
const maxTyped = 1024

// typed returns the start of text if that contains colons but does not name a field: an address, a URL, a time, or a
// name like std::vector. It ends at the next space or at a character that closes a clause. Otherwise typed returns "".
func typed(text string) string {
	text = text[:min(len(text), maxTyped)]
	if end := strings.IndexAny(text, " \t\n\r\u3000)\"^"); end >= 0 {
		text = text[:end]
	}
	name, _, colon := strings.Cut(text, ":")
	if !colon || strings.Contains(text, `\`) || !isTyped(name, text) {
		return ""
	}
	return text
}

// isTyped decides this from text and from name, the part before its first colon.
func isTyped(name, text string) bool {
	rest := text[len(name)+1:]
	if _, err := netip.ParseAddr(text); err == nil {
		return true
	}
	if _, err := netip.ParsePrefix(text); err == nil {
		return true
	}
	if _, err := netip.ParseAddr(rest); err == nil && strings.HasPrefix(rest, "::") {
		return false // ip:::1
	}
	if _, err := netip.ParseAddrPort(text); err == nil { // also [::1]:80
		return true
	}
	if _, err := net.ParseMAC(text); err == nil {
		return true
	}
	if _, err := time.Parse(time.DateOnly, rest[:min(len(rest), len(time.DateOnly))]); err == nil {
		return false // a field with a date, even if its name is a number
	}
	switch {
	case strings.Trim(name, "0123456789") == "" && strings.Trim(rest, "0123456789.*") == "":
		return false // 12:30 may name a field; see Named
	case strings.Trim(name, "0123456789.-T") == "" && strings.Trim(rest, "0123456789.,:+-Z*") == "":
		return name != "" && rest != "" // 12:30:45, 2026-01-31T12:30Z
	case strings.HasPrefix(rest, "//"):
		return name != ""
	}
	return strings.HasPrefix(rest, ":") && name != "" && len(rest) > 1
}
