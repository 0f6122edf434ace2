// Package printable escapes control characters in text for a person. Clients choose the names of groups, members and
// transactions, and could otherwise forge lines or send commands to the operator's terminal.
package printable
