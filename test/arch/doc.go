// Package arch holds only tests. They enforce the structure that docs/ARCHITECTURE.md describes: packages import only lower
// floors, every package is documented, functions and files stay short, and no unfinished work is left behind.
package arch

//go:generate go test . -run ArchitecturePage -rewrite
