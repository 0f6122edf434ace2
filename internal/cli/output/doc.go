// Package output writes the tables, lines and JSON of the command line. Clients choose the names of groups, members and
// transactions, so control characters are escaped: they could forge rows or send commands to the operator's terminal.
package output
