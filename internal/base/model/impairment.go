package model

import "fmt"

// ImpairmentCause is why a broker that is alive cannot do its work. The numbers are stored and sent.
type ImpairmentCause uint8

// The causes.
const (
	NotImpaired ImpairmentCause = iota
	DiskFull
	DiskReadOnly
	DiskHanging
	// Unreachable means that other brokers cannot connect to it.
	Unreachable
	// DiskStalling precedes DiskHanging. It is never stored, and only keeps a broker from being handed partitions.
	DiskStalling
	// DiskSlow is stored only while other brokers are far faster, and only from kbroker.version 4 on.
	DiskSlow
	// DiskFast is no fault and is never stored. A broker reports it of all its disks together while the controller compares them.
	DiskFast
)

// String returns the value for logs and metrics.
func (c ImpairmentCause) String() string {
	if c > DiskFast {
		return fmt.Sprint("cause ", uint8(c))
	}
	return [...]string{"none", "disk_full", "disk_read_only", "disk_hanging", "unreachable", "disk_stalling", "disk_slow", "disk_fast"}[c]
}

// Impairment makes a live broker give way to other replicas.
type Impairment struct {
	Cause ImpairmentCause
	// Path is the directory on the faulty disk. It is empty for Unreachable.
	Path string
	// Dir is the log directory whose replicas are affected. Zero stands for all replicas of the broker.
	Dir UUID
	// Recovering is set from the end of the cause until the broker has worked for a while.
	Recovering bool
}

// Affects reports whether the impairment concerns a replica in the given log directory.
func (i Impairment) Affects(dir UUID) bool { return i.Dir.IsZero() || i.Dir == dir }

// StallsMetadata reports whether the broker may be unable to apply changes of the cluster metadata.
func (i Impairment) StallsMetadata() bool {
	return !i.Recovering && (i.Cause == DiskHanging || i.Cause == DiskReadOnly) && i.Dir.IsZero()
}
