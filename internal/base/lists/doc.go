// Package lists holds the few functions on slices and maps that many packages need and the standard library lacks.
package lists
