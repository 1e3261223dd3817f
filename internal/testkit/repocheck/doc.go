// Package repocheck holds the tests and scripts that check the repository itself: its layers, its exported API, its
// wording and the links in its manual.
package repocheck
