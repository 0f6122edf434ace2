// Package statebudget keeps the state that clients pile up within the memory of a container.
//
// Producer ids, transactional ids, groups and fetch sessions each have a limit of their own. Those limits are so generous that together
// they exceed the memory. So they also share a Budget, and when that runs out, only the kind that grows is refused.
//
// Sizes alone cannot tell which kind that is, because a leak may be smaller than the honest state beside it. So each kind remembers its
// limit. It may grow into seven eighths of what the others leave, and their growth lowers its limit only to a little above its use.
// Every limit lies within the free memory, so the sum stays within the Budget.
//
// What a broker holds for a stopped one does not count, or a restart would refuse honest clients. Instead, the coordinators charge more
// than their own state takes at all times, which keeps room for it.
package statebudget
