// Package dataloss keeps a node's record of the moments at which acknowledged records were lost, or may have been. The
// controller reports elections here, and the broker reports truncations. Each event is logged as an error and counted. A
// summary is stored, so that `kbroker health` shows it after a restart too.
//
// A finding ends by itself: it makes the cluster unhealthy for a minute, and is a warning for a week.
//
// The journal's mutex is a leaf and is never held during I/O, so a disk that hangs delays neither an election nor health.
package dataloss
