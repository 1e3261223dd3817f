// Package shippers tests ingest over HTTP, and scrolling, against the real binary. `make integration` replays the requests of
// tools that are not packaged for it, and kills nodes during _bulk. `make shippers` runs the real tools, which setup.sh
// installs.
package shippers
