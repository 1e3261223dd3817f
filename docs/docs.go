// Package docs embeds the pages of the manual that the web console shows.
package docs

import "embed"

// Runbooks holds one Markdown file for each alert, in the directory runbooks.
//
//go:embed runbooks/*.md
var Runbooks embed.FS
