// Package corpus has the records on which searches are proved and measured: the packages of Debian, written by thousands
// of people and sorted by them into subjects, and two streams as programs write them, of JSON and of plain lines.
//
// Line number i of a stream is always the same, and so is the generated package set that stands in where apt is not
// there. The real one is that of the day, so print the set's Origin with every figure.
package corpus
