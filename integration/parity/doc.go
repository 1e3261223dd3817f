// Package parity sends the same requests to Apache Kafka and Chronik, and compares their responses field by field.
//
// Both brokers get the same requests in the same order, with each API in its oldest and newest common version. Error
// codes, configs, offsets, records, and null or empty values must match. Only values that cannot be equal are ignored
// (see compare_test.go): random ids, addresses, times and error messages. Every other difference must be listed in the
// table known, with its reason. An unused row of that table also fails the test.
package parity
