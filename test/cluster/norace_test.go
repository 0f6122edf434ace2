//go:build !race

package cluster

const courses = 20
