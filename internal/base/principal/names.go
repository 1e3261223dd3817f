package principal

import (
	"fmt"
	"regexp"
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
	kind, name, typed := strings.Cut(principal, ":")
	switch {
	case !typed:
		return fmt.Errorf("%q would match no client: write User:%s", principal, principal)
	case kind != "User":
		return fmt.Errorf("%q would match no client: every principal has the form User:NAME, and there are no groups or roles", principal)
	case name == "*":
		return nil
	}
	return CheckOneUser(name)
}

var (
	// withType matches a name that begins with the type of a principal.
	withType = regexp.MustCompile(`(?i)^(user|group|role):`)
	listed   = regexp.MustCompile(`(?i)[,; ]user:`)
	quoted   = regexp.MustCompile(`^(".*"|'.*'|\[.*\])$`)
)

// CheckOneUser rejects a name without its type that looks as if it stood for another user, or for several.
func CheckOneUser(name string) error {
	const literal = "%q would match only a user with exactly that name: "
	// The subject of a certificate has commas, and may have a star. That of a token is often a URI.
	subject := strings.Contains(name, "=")
	switch {
	case withType.MatchString(name):
		return fmt.Errorf(literal+"leave out its prefix", name)
	case name == "<default>":
		return fmt.Errorf(literal+"in Chronik's CLI and console, * stands for all users", name)
	case quoted.MatchString(name):
		return fmt.Errorf(literal+"remove the quotes or brackets", name)
	case !subject && strings.Contains(name, "*"):
		return fmt.Errorf(literal+"user names have no wildcards", name)
	case listed.MatchString(name), !subject && !strings.Contains(name, ":") && strings.ContainsAny(name, ",;"):
		return fmt.Errorf(literal+"give one user at a time, or separate those of super.users with semicolons", name)
	}
	return CheckVisible(name)
}

// CheckOneClient rejects a client id for a new quota that looks as if it stood for several.
func CheckOneClient(id string) error {
	if id == "<default>" || strings.ContainsAny(id, "*,") {
		return fmt.Errorf("%q would match only a client with exactly that id: a quota is for one client id, or is the default for all", id)
	}
	return CheckVisible(id)
}

// Show returns a name or a principal for a table. It is in quotes if it could otherwise be taken for another.
func Show(name string) string {
	kind, rest, _ := strings.Cut(name, ":")
	if CheckVisible(kind) != nil || CheckVisible(rest) != nil || strings.HasPrefix(name, `"`) {
		return strconv.QuoteToASCII(name)
	}
	return name
}
