// Package backup tests backups and restores with real nodes: in a directory, and with `make bucket-test` on real S3 servers.
package backup
