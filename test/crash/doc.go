// Package crash tests real processes on real disks under the load of real clients. It kills a broker at arbitrary moments, and
// damages its files. The tests run a bounded number of rounds, wait on conditions, and stop only what they started.
package crash
