// Package examples runs the Go examples of the public packages as a reader would: from another module, which can use neither a package
// under internal/ nor a helper of the other tests.
package examples
