// Package settings owns the effective configuration of a node: its own settings, with the cluster's dynamic configs laid
// over them.
//
// The effective configuration is a function of an image. Nobody is called when it changes: readers derive it from the
// newest image. So it depends neither on the order of the metadata's subscribers nor on how long they take.
package settings
