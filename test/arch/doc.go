// Package arch holds only tests. They enforce the structure that docs/ARCHITECTURE.md describes: no import points
// upwards, every package is documented, functions and files stay short, and links lead somewhere.
// Within package partition, each piece of state has one owner.
// floors.tsv orders the packages within the parts, and the public ones among them.
package arch

//go:generate go test . -run ArchitecturePage|MixedConditions|HidesInAHeader -rewrite
