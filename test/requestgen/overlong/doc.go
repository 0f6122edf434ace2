// Package overlong encodes requests with a string that the protocol does not allow.
package overlong
