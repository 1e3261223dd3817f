// Package dsl parses what an Elasticsearch client sends (a search body, a query string, a URL, an _msearch)
// into one tree, and rejects what Chronik does not support. Invariants:
//
//   - No clause or option is ever ignored. One that this package does not know, or whose value Chronik cannot honor,
//     causes an *Error that names it. The only options accepted without appearing in the tree are those that cannot
//     change a result here, and values that restate the default (boost 1.0, slop 0).
//   - The tree holds no syntax: query_string and simple_query_string are parsed into the same nodes as the
//     rest. Values stay as the client wrote them (Value): only the topic's mapping knows a field's type.
//   - Parsing is a pure function of the bytes, the Limits and now. A peer that is sent the same three gets
//     the same tree.
//   - Work and memory are linear in the input, whose length the caller bounds; depth and counts are bounded
//     by Limits.
package dsl
