// Package jaas parses Java's login configuration: the value of sasl.jaas.config, and files with named sections.
//
//	value:  CLASS FLAG key=value ... ;
//	file:   SECTION { CLASS FLAG key=value ... ; ... }; ...
//
// Invariants:
//
//	jaas.J1  An error gives a position and quotes none of the input. After a missing quote any word may be part of a password.
//	jaas.J2  Time and memory are proportional to the input.
package jaas
