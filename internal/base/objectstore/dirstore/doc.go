// Package dirstore is an object store in a directory that several processes may share, also over NFS.
//
// Files have no compare-and-swap, and locks on NFS get lost. What a file system does offer is a rename that fails if its
// target is a directory with something in it. So every object is a directory of numbered versions:
//
//	ROOT/.staging/<nonce>/<nonce>    a write in progress, or something that is being removed
//	ROOT/<key>/@<number>/<nonce>     the content; the highest number is the object
//
// A write fills a directory in .staging and renames it to the next number. It then lists the versions again, because the
// number may have been free only since a later writer removed it. The content of an object is a plain file.
//
// A bucket that was copied to files is a store too. Such a file is never changed, because no rename replaces a file by a
// directory. It counts as version 0, and the later ones lie beside it:
//
//	ROOT/<key>                       the copied content; without it, the next line means nothing
//	ROOT/<key>@/@<number>/<nonce>    a content that has replaced it
//
// store.go has the methods and keeps callers from hanging with the file system, layout.go reads the directories,
// write.go changes them, and list.go walks them.
//
// Invariants:
//
//	dirstore.D1  A version appears and disappears by a rename, so it is never empty or incomplete.
//	dirstore.D2  A version is removed only while a higher one exists, or together with its object.
//	dirstore.D3  Only Initialize creates .staging, and nothing creates ROOT. Without .staging there is no store, so an
//	    empty mount point is neither written to nor taken for a store without objects.
//	dirstore.D4  The version that a whole read returns is durable, even if its writer was killed before its last sync.
package dirstore
