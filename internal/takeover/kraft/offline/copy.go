package offline

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// logCopy is the result of replaying one controller's log. An operator carries it to the other nodes as JSON in gzip, whose
// checksum shows damage on the way.
type logCopy struct {
	Format    int    `json:"format"`
	Owner     Owner  `json:"owner"`
	ClusterID string `json:"clusterId"`
	Node      voter  `json:"node"`
	// EndOffset and Epoch are the end of the log. Voters is the quorum there.
	EndOffset int64   `json:"endOffset"`
	Epoch     int32   `json:"epoch"`
	Voters    []voter `json:"voters"`
	// Metadata is kraft.State.Marshal of Kafka's log, or the records of kbroker's image as one batch.
	Metadata []byte `json:"metadata"`
}

// voter is a controller. A static quorum does not know the directories of its voters.
type voter struct {
	ID        int32      `json:"id"`
	Directory model.UUID `json:"directory,omitzero"`
}

const (
	copyFormat = 1
	// maxCopyBytes bounds an unpacked copy. A million partitions take about 150 MB.
	maxCopyBytes = 2 << 30
)

func (c *logCopy) end() kraft.Position { return kraft.Position{EndOffset: c.EndOffset, Epoch: c.Epoch} }

// image decodes a copy of kbroker's log.
func (c *logCopy) image() (*metadata.Image, error) {
	records, err := metadata.DecodeBatch(c.Metadata)
	if err != nil {
		return nil, err
	}
	return applyAt(metadata.Empty(), records, c.EndOffset-1, c.Epoch)
}

func (c *logCopy) write(w io.Writer) error {
	packer := gzip.NewWriter(w)
	return errors.Join(json.NewEncoder(packer).Encode(c), packer.Close())
}

func readCopy(fsys vfs.FS, path string) (*logCopy, error) {
	data, err := vfs.ReadFile(fsys, path)
	if err != nil {
		return nil, err
	}
	c := &logCopy{}
	unpacker, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(unpacker, maxCopyBytes))
	}
	if err == nil {
		err = json.Unmarshal(data, c)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is not a complete file of --save: %w", path, err)
	}
	if c.Format != copyFormat {
		return nil, fmt.Errorf("%s has format %d, not %d: use the same kbroker on all nodes", path, c.Format, copyFormat)
	}
	return c, nil
}

// expand replaces each folder by its files, except hidden and unfinished ones.
func expand(fsys vfs.FS, paths []string) (files []string, err error) {
	for _, path := range paths {
		if info, err := fsys.Stat(path); err != nil || !info.IsDir() {
			files = append(files, path) // reading it reports the error
			continue
		}
		names, err := folder{fsys, path}.names(func(name string) bool {
			return !strings.HasPrefix(name, ".") && !strings.HasSuffix(name, vfs.TempName(""))
		})
		if err != nil {
			return nil, err
		}
		if len(names) == 0 {
			return nil, fmt.Errorf("%s is empty: put the voters' files of --save there", path)
		}
		for _, name := range names {
			files = append(files, filepath.Join(path, name))
		}
	}
	return files, nil
}

// choose returns the newest of the copies. It demands the copy of every voter that is not explicitly left out, because two nodes
// with different majorities could choose different logs (offline.O4).
func choose(copies []*logCopy, without []int32) (*logCopy, error) {
	byNode := map[int32]*logCopy{}
	var newest *logCopy
	for _, c := range copies {
		if slices.Contains(without, c.Node.ID) {
			continue
		}
		if other := byNode[c.Node.ID]; other != nil && other.end() != c.end() {
			return nil, fmt.Errorf("--from has two different files of controller %d: remove the older one", c.Node.ID)
		}
		if byNode[c.Node.ID] = c; newest == nil || cmp.Or(c.end().Compare(newest.end()), cmp.Compare(newest.Node.ID, c.Node.ID)) > 0 {
			newest = c
		}
	}
	if newest == nil {
		return nil, errors.New("--without leaves no controller's log")
	}
	return newest, checkMajority(newest.Voters, byNode, without)
}

func checkMajority(voters []voter, byNode map[int32]*logCopy, without []int32) error {
	present := 0
	for _, v := range voters {
		switch c := byNode[v.ID]; {
		case slices.Contains(without, v.ID):
		case c == nil:
			return fmt.Errorf("the log of voter %d is missing: run the command there with --save FILE, and add that file to --from; "+
				"if its disk is lost, give --without %d on every node", v.ID, v.ID)
		case !v.Directory.IsZero() && v.Directory != c.Node.Directory:
			return fmt.Errorf("the file of controller %d comes from directory %s, but the quorum knows it with %s: give --without %d on every node",
				v.ID, c.Node.Directory, v.Directory, v.ID)
		default:
			present++
		}
	}
	if present <= len(voters)/2 {
		return fmt.Errorf("the logs of %d of %d voters are no majority, so committed metadata may be missing from them", present, len(voters))
	}
	return nil
}

func (c *logCopy) voterIDs() (ids []int32) {
	for _, v := range c.Voters {
		ids = append(ids, v.ID)
	}
	return ids
}
