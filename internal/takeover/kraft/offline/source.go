package offline

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// Save writes a copy of a stopped controller's metadata to a file, for Options.From. The log must be the owner's. Save replaces only
// an earlier copy from the same node.
func Save(o Options, owner Owner, path string) (*Result, error) {
	return withNode(o, func(n *node) (*Result, error) {
		if !n.Controller {
			return nil, errors.New("this node is no controller: run --save on the controllers, and give their files to --from here")
		}
		if old, err := readCopy(n.FS, path); exists(n.FS, path) && (err != nil || old.Node.ID != n.ID) {
			return nil, fmt.Errorf("%s exists and is no earlier copy from this node: give --save the name of a new file", path)
		}
		c, img, err := n.readLog(owner)
		if err != nil {
			return nil, err
		}
		result := n.result(Saved, owner)
		result.File, result.Source = path, summarize(c, img)
		return result, writePrivate(n.FS, path, c.write)
	})
}

// readLog replays the whole log of a controller. A new leader could commit its uncommitted end, so a conversion may too.
func (n *node) readLog(owner Owner) (c *logCopy, img *metadata.Image, err error) {
	if n.owner != owner {
		return nil, nil, fmt.Errorf("%s holds no metadata log of %s", n.folder.path, owner.Name())
	}
	c = &logCopy{Format: copyFormat, Owner: owner, ClusterID: n.clusterID, Node: voter{n.ID, n.home.ID()}}
	if owner == Kafka {
		img, err = n.readKafka(c)
	} else {
		img, err = n.readKbroker(c)
	}
	if len(c.Voters) == 0 {
		for _, id := range n.staticVoters() {
			c.Voters = append(c.Voters, voter{ID: id})
		}
	}
	return c, img, err
}

// staticVoters returns the sorted ids of controller.quorum.voters.
func (n *node) staticVoters() (ids []int32) {
	for _, v := range n.Voters {
		ids = append(ids, v.ID)
	}
	lists.Sort(ids)
	return ids
}

func (n *node) readKafka(c *logCopy) (*metadata.Image, error) {
	s, err := kraft.ReadDir(n.FS, n.folder.path, n.clusterID, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	if len(s.Voters()) == 0 && s.Electorate() != nil && !slices.Equal(s.Electorate(), n.staticVoters()) {
		return nil, fmt.Errorf("the last election had the voters %v, but controller.quorum.voters names %v: give this command the configuration that Kafka ran with",
			s.Electorate(), n.staticVoters())
	}
	c.EndOffset, c.Epoch, c.Metadata = s.Position().EndOffset, s.Position().Epoch, s.Marshal()
	for _, v := range s.Voters() {
		c.Voters = append(c.Voters, voter{v.ID, v.Directory})
	}
	return s.Image(), nil
}

func (n *node) readKbroker(c *logCopy) (*metadata.Image, error) {
	img, err := quorum.ReadImage(n.FS, n.folder.path, n.ID)
	if err != nil {
		return nil, err
	}
	c.EndOffset, c.Epoch, c.Metadata = img.Offset()+1, img.Epoch(), metadata.AppendBatch(nil, slices.Collect(img.Records()))
	for _, member := range img.Controllers() {
		if member.Voter {
			c.Voters = append(c.Voters, voter{member.Member.Node(), member.Directory})
		}
	}
	return img, nil
}

var errNeedsCopies = errors.New("the cluster has other nodes, and all must get the same metadata: stop them, run this command with --save FILE " +
	"on every controller, gather the files in a folder, and then run it with --from FOLDER on every node")

// source returns the log that the node is converted from.
func (n *node) source(owner Owner) (*logCopy, error) {
	if len(n.From) == 0 {
		return n.soleLog(owner)
	}
	files, err := expand(n.FS, n.From)
	if err != nil {
		return nil, err
	}
	copies := make([]*logCopy, len(files))
	for i, file := range files {
		if copies[i], err = readCopy(n.FS, file); err != nil {
			return nil, err
		}
		if err := n.checkCopy(copies[i], owner); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	return choose(copies, n.Without)
}

// soleLog returns the log of a node that is the whole cluster.
func (n *node) soleLog(owner Owner) (*logCopy, error) {
	if !n.Controller {
		return nil, errNeedsCopies
	}
	c, img, err := n.readLog(owner)
	if err != nil {
		return nil, err
	}
	if len(c.Voters) > 1 || slices.ContainsFunc(slices.Collect(img.Brokers()), func(b *metadata.Broker) bool { return b.ID != n.ID }) {
		return nil, errNeedsCopies
	}
	return choose([]*logCopy{c}, n.Without)
}

func (n *node) checkCopy(c *logCopy, owner Owner) error {
	switch {
	case c.ClusterID != n.clusterID:
		return fmt.Errorf("it is from cluster %s, and this node belongs to %s", c.ClusterID, n.clusterID)
	case c.Owner != owner:
		return fmt.Errorf("it holds metadata of %s, not of %s: make new files with --save", c.Owner.Name(), owner.Name())
	case c.Node.ID != n.ID || !n.Controller || slices.Contains(n.Without, n.ID):
		return nil
	case n.owner != "" && n.owner != owner: // the log of this copy has been converted
		return nil
	}
	own, _, err := n.readLog(owner)
	if err == nil && own.end() != c.end() {
		return errors.New("this controller has run since the file was saved: stop all nodes and repeat --save on every controller")
	}
	return err
}
