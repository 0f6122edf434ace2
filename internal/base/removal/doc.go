// Package removal says who may remove committed records from a log. Every change of a log names an Authority, and the commit function
// of package partition asks it about the records that the change would remove.
//
//	authority      oldest             from the disk only   newest   by key
//	None           no                 no                   no       no
//	Retention      if policy delete   no                   no       no
//	LeaderStart    below its offset   no                   no       no
//	TierCopy       no                 below its offset     no       no
//	Compaction     no                 no                   no       if policy compact
//	Verification   no                 no                   no       yes
//	Operator       yes                yes                  yes      yes
//	Copy           yes                yes                  yes      yes
package removal
