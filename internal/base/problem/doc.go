// Package problem collects what the components of a node have to tell `kbroker health` and /readyz.
package problem
