// Package house has no product code. Its tests check the repository: the layers of imports, package comments, and the
// links, wording and size of the documentation.
package house
