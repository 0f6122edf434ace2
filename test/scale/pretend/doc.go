// Package pretend is a file system on which thousands of partitions seem to have the gigabytes of one real partition, the template.
// It needs Linux, and knows nothing of the contents of the files.
//
// A clone of a large file is a real file that begins with a hole. A read of that hole gets the bytes of the template's file with the
// same name. All state is in the files, so it survives kill -9. Syncs of single files are counted but not made, so it does not
// survive a power failure.
package pretend
