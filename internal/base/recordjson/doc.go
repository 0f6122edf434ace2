// Package recordjson writes records as lines of JSON. It is the format of `kbroker consume --format json` and of all files with saved
// values, and `kbroker produce --format json` reads it.
package recordjson
