// Package statebudget keeps the state that clients pile up within the memory of a container.
//
// Producer ids, transactional ids, groups and fetch sessions each have a limit of their own. Those limits are so generous that together
// they exceed the memory. So they also share a Budget, and each kind may take three quarters of what the others leave of it. The sum then
// stays below the Budget, and a kind that leaks always leaves room for the others.
//
// For example, the Budget is 300 MiB, and leaked producer ids have reached their own limit of 200 MiB. Groups may then take 75 MiB. If
// they leak too, about 19 MiB remain for transactional ids.
package statebudget
