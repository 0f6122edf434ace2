package seglog

// This file keeps the names of earlier releases, so that programs written against them still compile.

// Settle is the former name of [Log.SyncProvisional].
//
// Deprecated: Use Log.SyncProvisional.
func (l *Log) Settle() error { return l.SyncProvisional() }

// Forget is the former name of [Log.DropProvisional].
//
// Deprecated: Use Log.DropProvisional.
func (l *Log) Forget(i int) error { return l.DropProvisional(i) }
