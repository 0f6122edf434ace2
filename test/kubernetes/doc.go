// Package kubernetes tests the Helm chart on real pods, mostly with the commands of the manual. Run it with make kubernetes;
// README.md says on which clusters.
//
// Each case has a namespace of its own. It waits for states and never measures time, so a slow machine only makes it slower.
package kubernetes
