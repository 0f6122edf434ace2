// Package charset turns the bytes of a file or a pipe into UTF-8. Editors and shells on Windows begin a file with a byte order mark, and
// PowerShell writes UTF-16. Only that mark selects an encoding: a wrong guess would silently change a key or lose a setting.
package charset
