// Package slowdisk gives a benchmark a folder in which every sync takes a fixed time. A loopdisk in it is a disk with slow flushes:
// they run one at a time, and Linux merges those that wait. Its bandwidth is not limited. It needs Linux and root.
package slowdisk
