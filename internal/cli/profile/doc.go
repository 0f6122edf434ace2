// Package profile stores the addresses and credentials of clusters for the command line, in one YAML file.
//
// Invariants:
//
//  1. The file is written with mode 0600 and replaced atomically, so a crash leaves the old content or the new.
//  2. Writers hold a lock, so concurrent commands lose no change. Readers need none.
//  3. A file that cannot be understood is never overwritten.
//  4. Neither an error nor the JSON of a Profile contains a password.
package profile
