package partition_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

const folder = "/data/t-0"

// The rules that a story can be replayed without. The disk breaks them behind the back of the product.
const (
	provisionalNames = "provisional-names"
	manifest         = "manifest"
	snapshots        = "snapshots"
	snapshotRemoval  = "snapshot-removal"
	idRemoval        = "id-removal"
	syncErrors       = "sync-errors"
)

var breakableRules = []string{provisionalNames, manifest, snapshots, snapshotRemoval, idRemoval, syncErrors}

// disk is the folder of one log. It notes the file operations, and fails or loses power where a story says so.
type disk struct {
	vfs.FS
	t       *testing.T
	mem     *memfs.FS
	without string
	// operations has one line for each run of operations of the same kind.
	operations []string
	// failing is the beginning of the operation that fails next, and failure its error.
	failing string
	failure error
	// killBefore is the beginning of the operation before which the process dies, and left is the disk at that moment.
	killBefore string
	left       *memfs.FS
}

func newDisk(t *testing.T, without string) *disk {
	d, mem := &disk{t: t, without: without}, memfs.New()
	require.NoError(t, vfs.MkdirAllDurable(mem, folder, 0o755))
	d.mount(mem)
	return d
}

func (d *disk) mount(mem *memfs.FS) {
	watched := faultfs.New(mem, 0)
	watched.SetHook(d.before)
	d.FS, d.mem, d.left = watched, mem, nil
}

var (
	leadingZeros = regexp.MustCompile(`^0+(\d)`)
	journalID    = regexp.MustCompile(`^journal-\w+`)
	verbs        = map[faultfs.Op]string{
		faultfs.OpCreate: "create", faultfs.OpWrite: "write", faultfs.OpTruncate: "cut", faultfs.OpSync: "sync",
		faultfs.OpSyncDir: "sync", faultfs.OpRemove: "remove", faultfs.OpRename: "rename", faultfs.OpChtimes: "set the time of",
	}
)

// shortName is the name of a file in a story.
func shortName(file string) string {
	if file == folder {
		return "folder"
	}
	return journalID.ReplaceAllString(leadingZeros.ReplaceAllString(path.Base(file), "$1"), "journal-ID")
}

// before is called before each operation that changes the disk.
func (d *disk) before(c faultfs.Call) (err error) {
	verb, object := verbs[c.Op], shortName(c.Path)
	if c.Op == faultfs.OpRename {
		object += " -> " + shortName(c.NewPath)
	}
	is := func(wanted string) bool { return wanted != "" && strings.HasPrefix(verb+" "+object, wanted) }
	switch {
	case d.left != nil:
		return nil
	case is(d.killBefore):
		d.left, d.killBefore = d.mem.KillClone(), ""
		d.operations = append(d.operations, "KILLED")
		return nil
	case is(d.failing):
		err, d.failing = d.failure, ""
		object += " FAILS"
	}
	d.note(verb, object)
	return err
}

func (d *disk) note(verb, object string) {
	last := len(d.operations) - 1
	if last >= 0 && verb == "write" && d.operations[last] == "create "+object {
		d.operations, last = d.operations[:last], last-1
	}
	if last >= 0 && verb != "rename" && verb != "create" && strings.HasPrefix(d.operations[last], verb+" ") {
		d.operations[last] += ", " + object
		return
	}
	d.operations = append(d.operations, verb+" "+object)
}

func (d *disk) failNext(operation string, full bool) {
	d.failing, d.failure = operation, syscall.EIO
	if full {
		d.failure = syscall.ENOSPC
	}
}

// Remove implements vfs.FS.
func (d *disk) Remove(name string) error {
	keep := map[string]string{snapshotRemoval: ".snapshot", idRemoval: ".id"}[d.without]
	if path.Ext(name) == keep {
		return nil
	}
	return d.FS.Remove(name)
}

// Open implements vfs.FS.
func (d *disk) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.Open(name, flag, perm)
	if err == nil && d.without == syncErrors {
		return quietFile{f}, nil
	}
	return f, err
}

// quietFile gives the answer that Linux gives to the second sync after a failed one.
type quietFile struct{ vfs.File }

func (f quietFile) Sync() error {
	_ = f.File.Sync()
	return nil
}

// kill leaves all that was written, synced or not.
func (d *disk) kill() {
	if d.left == nil {
		d.left = d.mem.KillClone()
	}
	d.mount(d.left)
}

// cutPower leaves what was synced, and the files that happen to have reached the disk.
func (d *disk) cutPower(keeping []string) {
	d.kill()
	left := d.mem.CrashClone(0, 0)
	for _, name := range keeping {
		require.NoError(d.t, vfs.WriteFile(left, d.find(name), d.read(name)))
	}
	d.mount(left)
}

// breakRule precedes each Open.
func (d *disk) breakRule() {
	for _, name := range d.names() {
		file := d.find(name)
		switch {
		case d.without == provisionalNames && strings.HasSuffix(name, ".log.swap"):
			require.NoError(d.t, d.mem.Rename(file, strings.TrimSuffix(file, ".swap")))
		case d.without == manifest && (name == "manifest.tmp" || strings.HasPrefix(name, "summary-")),
			d.without == snapshots && path.Ext(name) == ".snapshot":
			require.NoError(d.t, d.mem.Remove(file))
		}
	}
}

func (d *disk) files() []string {
	names, err := vfs.ReadNames(d.mem, folder)
	require.NoError(d.t, err)
	return names
}

// names returns the short names of the files.
func (d *disk) names() []string {
	names := d.files()
	for i := range names {
		names[i] = shortName(names[i])
	}
	return names
}

// find returns the path of the first file whose short name begins in some way.
func (d *disk) find(name string) string {
	i := slices.IndexFunc(d.names(), func(other string) bool { return strings.HasPrefix(other, name) })
	require.GreaterOrEqual(d.t, i, 0, "there is no file %s", name)
	return path.Join(folder, d.files()[i])
}

func (d *disk) read(name string) []byte {
	content, err := vfs.ReadFile(d.mem, d.find(name))
	require.NoError(d.t, err)
	return content
}

func (d *disk) writeAt(name string, data []byte, pos int64) {
	f, err := d.mem.Open(d.find(name), os.O_WRONLY, 0)
	require.NoError(d.t, err)
	defer f.Close()
	_, err = f.WriteAt(data, pos)
	require.NoError(d.t, err)
}
