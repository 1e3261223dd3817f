package principal

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A name that cannot mean what it looks like is rejected where it is created: a DENY for "alice " denies nothing. Names that are
// already stored stay usable, so that they can be deleted, and Show makes them stand out.

// CheckVisible rejects a name that a reader would take for another one.
func CheckVisible(name string) error {
	switch {
	case name != strings.TrimSpace(name):
		return fmt.Errorf("%+q begins or ends with white space: remove it", name)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, isInvisible):
		return fmt.Errorf("%+q has an invisible character: type the name instead of pasting it", name)
	}
	return nil
}

func isInvisible(r rune) bool {
	return !unicode.IsPrint(r) || unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
}

// CheckNewUser rejects the name of a new user that could not sign in everywhere, or that stands for other clients.
func CheckNewUser(name string) error {
	switch {
	case name == "ANONYMOUS" || name == "<default>" || strings.HasSuffix(name, "*"):
		return fmt.Errorf("in ACLs and quotas, %q stands for other clients: choose another name", name)
	case strings.Contains(name, ":"):
		return fmt.Errorf("%q has a colon, which ends the name in HTTP's Basic authentication: choose another name", name)
	}
	return CheckVisible(name)
}

// CheckNew rejects a principal, such as User:alice, for a new ACL or super user.
func CheckNew(principal string) error {
	kind, name, _ := strings.Cut(principal, ":")
	switch {
	case kind != "User" && strings.EqualFold(kind, "User"):
		return fmt.Errorf("%q would match no client: write User:%s", principal, name)
	case name != "*" && strings.HasSuffix(name, "*") && !strings.Contains(name, "="): // the subject of a certificate can have a star
		return fmt.Errorf("%q would not match other names: user names have no wildcards, except * alone", principal)
	}
	if err := CheckVisible(kind); err != nil {
		return err
	}
	return CheckVisible(name)
}

// Show returns a name or a principal for a table. It is in quotes if it could otherwise be taken for another.
func Show(name string) string {
	kind, rest, _ := strings.Cut(name, ":")
	if CheckVisible(kind) != nil || CheckVisible(rest) != nil || strings.HasPrefix(name, `"`) {
		return strconv.QuoteToASCII(name)
	}
	return name
}
