// Package typed holds the checks of the program's structure that need its types: it is well typed on every supported system, large
// generic types stay behind interfaces, and every configuration key that claims an effect is read. They are all long. In a package of
// their own, they spare make test the compilation of Go's type checker.
package typed
