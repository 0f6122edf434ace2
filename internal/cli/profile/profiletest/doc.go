// Package profiletest keeps tests that run the command line away from the user's profiles and clusters.
//
// Every test binary that runs kbroker, or calls command.ProcessEnvironment, calls Isolate first.
package profiletest
