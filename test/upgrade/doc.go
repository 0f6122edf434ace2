// Package upgrade checks the promises of docs/operate/upgrading.md with real processes: each release, built from git history, next to
// the kbroker of this tree. Its tests need the build tag "upgrade"; make upgrade runs them.
package upgrade
