// Package offheap allocates large tables outside the Go heap. The collector lets the heap grow in proportion to what is
// live, so a table on the heap costs twice its size, and stays for minutes after its last use.
package offheap
