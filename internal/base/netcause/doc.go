// Package netcause tells an operator why a request got no answer, without the details of Go's network errors.
package netcause
