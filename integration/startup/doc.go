// Package startup tests what real nodes do after an operator's mistakes: a forgotten flag, a wrong directory, a wrong address.
// The nodes have default configs, unless a test is about one.
package startup
