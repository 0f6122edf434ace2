package controller

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// maxMirrors bounds the mirrors of a cluster. Each has connections and buffers on every broker.
const maxMirrors = 64

// mirrorChange collects the records of one change of a mirror. The controller never contacts the source: the broker that sends
// the change has done that, and has authorized the operator.
type mirrorChange struct {
	v       *view
	mirror  *metadata.Mirror
	records []metadata.Record
	result  mirrorapi.Changed
}

// alterMirror answers AlterMirror (private).
func (v *view) alterMirror(req *private.AlterMirrorRequest) decision {
	resp := &private.AlterMirrorResponse{}
	c := &mirrorChange{v: v, result: mirrorapi.Changed{Topics: []string{}}}
	var change mirrorapi.Change
	err := operation.DecodeArguments(req.Operation, req.Arguments, &change)
	if req.Operation != string(mirrorapi.ApplyChange) {
		err = refuse(kerr.UnsupportedVersion, "The controller does not know the operation %.50q. Upgrade it.", req.Operation)
	}
	if err == nil {
		err = c.decide(&change)
	}
	setResult := func(offset int64) {
		resp.Result, _ = json.Marshal(mirrorapi.Applied{Changed: c.result, MetadataOffset: offset}) // Strings and numbers cannot fail.
	}
	if err == nil {
		setResult(0)
	}
	if err != nil || change.ValidateOnly {
		c.records = nil
	}
	resp.ErrorCode, resp.ErrorMessage = protocol.CodeOf(err), protocol.MessageOf(err)
	return decision{response: resp, records: c.records, committed: setResult}
}

func (c *mirrorChange) add(records ...metadata.Record) { c.records = append(c.records, records...) }

func (c *mirrorChange) decide(change *mirrorapi.Change) error {
	c.mirror = c.v.img.Mirror(change.Mirror)
	gone := c.mirror == nil || c.mirror.ID != change.MirrorID
	switch {
	case change.Create != nil:
		return c.create(change.Mirror, change.Create, change.Copy)
	case gone && change.Delete:
		return nil
	case gone:
		return mirrorapi.Refuse("mirror %s has been deleted", change.Mirror)
	case change.Delete:
		return c.delete()
	case change.Properties != nil:
		return c.setProperties(change.Properties)
	case change.Pause != nil:
		return c.pause(change.Pause.Names)
	case change.Resume != nil:
		return c.resume(change.Resume.Names)
	case change.Promote != nil:
		return c.promote(change.Promote)
	case change.FailOver != nil:
		return c.failOver(change.FailOver.Names)
	case change.Reports != nil:
		return c.takeReports(change.Reports)
	case change.Copy != nil:
		return c.copyTopics(change.Copy)
	case change.BeginUndo != nil:
		return c.beginUndo(change.BeginUndo)
	case change.FinishUndo != nil:
		return c.finishUndo(change.FinishUndo)
	case change.CancelUndo != nil:
		c.cancelUndo(change.CancelUndo)
	case change.Prune != nil:
		return c.prune(change.Prune)
	case change.Acknowledge != nil:
		c.acknowledge(change.Acknowledge)
		return c.acknowledgeLateTopics(change.Acknowledge)
	case change.NoteSwitch && !c.mirror.IsPastSwitch():
		return c.noteSwitch()
	}
	return nil
}

func (c *mirrorChange) create(name string, n *mirrorapi.NewMirror, topics []mirrorapi.CopiedTopic) error {
	if err := model.CheckTopicName(name); err != nil {
		return mirrorapi.Refuse("a mirror is named like a topic: %v", err)
	}
	settings, err := n.Properties.Parse()
	switch {
	case err != nil:
		return mirrorapi.Refuse("%v", err)
	case c.mirror != nil && c.mirror.SourceClusterID == n.SourceClusterID && maps.Equal(c.mirror.Properties, n.Properties):
		return nil
	case c.mirror != nil:
		return mirrorapi.Refuse("mirror %s exists with another source or other properties; change it with 'kbroker mirror alter'", name)
	case n.SourceClusterID == c.v.img.ClusterID():
		return mirrorapi.Refuse("the source has the id of this cluster, %s; give the address of another cluster", n.SourceClusterID)
	case c.v.img.MirrorCount() >= maxMirrors:
		return mirrorapi.Refuse("the cluster has %d mirrors, which is the limit", maxMirrors)
	}
	r := metadata.MirrorRecord{Name: name, ID: c.v.newID(), SourceClusterID: n.SourceClusterID, Properties: n.Properties}
	c.mirror = &metadata.Mirror{MirrorRecord: r, Settings: settings}
	c.add(&r)
	if err := c.adopt(n.Adopt); err != nil {
		return err
	}
	return c.copyTopics(topics)
}

// setProperties also pauses the topics that the mirror no longer selects.
func (c *mirrorChange) setProperties(p *mirrorapi.NewProperties) error {
	settings, err := p.Next.Parse()
	switch {
	case err != nil:
		return mirrorapi.Refuse("%v", err)
	case maps.Equal(c.mirror.Properties, p.Next):
		return nil
	case !maps.Equal(c.mirror.Properties, p.Previous):
		return mirrorapi.Refuse("the properties of mirror %s have changed meanwhile; run the command again", c.mirror.Name)
	}
	next := c.mirror.MirrorRecord
	next.Properties = p.Next
	next.Switched = next.Switched && p.Next["topics"] == p.Previous["topics"]
	if c.mirror.IsPastSwitch() {
		next.AfterSwitch = next.AfterSwitch.With(p.Previous.NewlySelected(p.Next)...)
		maps.DeleteFunc(next.AfterSwitch.Acknowledged, func(name string, _ metadata.SourceEnds) bool { return !settings.SelectsTopic(name) })
	}
	c.add(&next)
	for _, t := range c.v.img.TopicsOfMirror(c.mirror) {
		if t.Following() && !settings.SelectsTopic(t.Name) {
			c.setState(t, metadata.MirrorStopped, metadata.StopPaused, "it was excluded from the mirror")
		}
	}
	return nil
}

func (c *mirrorChange) delete() error {
	topics := c.v.img.TopicsOfMirror(c.mirror)
	if i := slices.IndexFunc(topics, (*metadata.Topic).Mirrored); i >= 0 {
		return mirrorapi.Refuse("mirror %s still has mirrored topics, such as %s. To keep them, run 'kbroker mirror promote %[1]s'. "+
			"To end a trial, run 'kbroker mirror pause %[1]s' and delete them", c.mirror.Name, topics[i].Name)
	}
	c.add(&metadata.RemoveMirrorRecord{Name: c.mirror.Name})
	return nil
}
