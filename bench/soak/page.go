package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// pageName is the page beside a ledger. Its first block of text quotes the statement.
const pageName = "soak.md"

// publish writes the ledger, and updates the page with the summary of its last commit, so that the two always agree. The
// page is optional.
func publish(ledgerPath string, ledger []slice) error {
	if err := writeLedger(ledgerPath, ledger); err != nil {
		return err
	}
	path := filepath.Join(filepath.Dir(ledgerPath), pageName)
	page, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	const opening, closing = "```text", "\n```"
	before, rest, _ := strings.Cut(string(page), opening)
	_, after, found := strings.Cut(rest, closing)
	if !found {
		return fmt.Errorf("%s has no place for the statement: give it a block that begins with %s", path, opening)
	}
	// The file has rounded figures, and later statements are computed from those.
	ledger, err = readLedger(ledgerPath)
	if err != nil {
		return err
	}
	statement := weekOf(ledger, ledger[len(ledger)-1].commit).String()
	return vfs.WriteFileAtomic(vfs.OS{}, path, []byte(before+opening+"\n"+statement+closing+after))
}
