// Package integration tests the broker as its users see it: the built binary, driven through the Kafka port, the HTTP
// port and the CLI by third-party clients. It has no non-test code.
//
// setup.sh installs the clients. CHRONIK_BIN names a binary to test in place of a fresh build. reference.sh wraps Apache
// Kafka as such a binary, which distinguishes a bug in the broker from a bug in the suite. CHRONIK_TEST_BROKER=host:port
// makes TestClients use a running broker.
package integration
