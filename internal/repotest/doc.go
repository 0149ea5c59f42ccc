// Package repotest tests the project as a whole: its files, its modules, its public API, and what
// its documents say of them. It has no code besides its tests.
package repotest
