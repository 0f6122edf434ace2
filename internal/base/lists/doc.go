// Package lists holds the few functions on slices and maps that many packages need.
//
// Its sorting functions do what those of package slices do. Go compiles those again for each element type in each package, while these
// share one copy of the algorithm. They allocate and are slower, so code that runs for every produce or fetch uses package slices.
package lists
