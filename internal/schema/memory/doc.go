// Package memory bounds the memory of the work on schemas, which can be hundreds of times their text. The work charges an Account
// before it allocates, and all accounts of a node share one Budget.
//
// What a request needs becomes known only step by step. To wait for more while holding some could block all requests, so a charge
// never waits: it fails, and Budget.Do returns all that the request holds, waits for the larger amount and runs the work again.
//
// Invariants:
//
//	memory.M1  The charges of all open accounts never exceed the budget.
//	memory.M2  Nobody waits for memory while holding some.
//	memory.M3  Do never returns the result of work in which a charge has failed, even if the work has ignored that.
package memory
