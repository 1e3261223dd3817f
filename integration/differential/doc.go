// Package differential generates JSON documents and searches from a seed. Its tests send them to Chronik and to a real
// OpenSearch, both with default mappings, and compare the responses. They also compare topics that hold the same
// documents in different layouts.
//
// Where Chronik differs on purpose, a Rule names the difference, and OpenSearch gets the search that has Chronik's
// documented meaning. So the results must still be equal.
package differential
