// Package process starts nodes in the background, and finds those that run on this machine.
package process
