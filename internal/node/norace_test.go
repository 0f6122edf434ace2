//go:build !race

package node

const courses = 20
