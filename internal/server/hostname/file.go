package hostname

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// File holds the node's name as JSON. Each of its directories has a copy.
const File = "kbroker-host-name"

type state struct {
	// Machine is what hostname prints, and Name is what the node advertises there.
	Machine string `json:"machine"`
	Name    string `json:"name"`
	// Fixed is set if the node was already registered under the machine's name. The resolver is not asked then.
	Fixed bool `json:"fixed,omitempty"`
	// Compared is set before the broker first registers with this file. Later registrations only repeat what the file said.
	Compared bool `json:"compared,omitempty"`
}

func (c *Choice) dirs() []string {
	n := &c.o.Config.Node
	if !n.Controller { // Only a controller uses metadata.log.dir.
		return n.LogDirs
	}
	return slices.Compact(append([]string{n.MetadataLogDir}, n.LogDirs...))
}

// load takes the first readable copy that was written on this machine.
func (c *Choice) load() (found bool) {
	for _, dir := range c.dirs() {
		var s state
		text, err := vfs.ReadFile(c.o.FS, filepath.Join(dir, File))
		if err == nil && json.Unmarshal(text, &s) == nil && s.Machine == c.state.Machine && s.Name != "" {
			c.state = s
			return true
		}
	}
	return false
}

// store only logs a failure, because a full or failed disk must not keep a node from starting.
func (c *Choice) store(s state) {
	text, _ := json.Marshal(s) // Strings and booleans cannot fail.
	text = append(text, '\n')
	for _, dir := range c.dirs() {
		path := filepath.Join(dir, File)
		if old, err := vfs.ReadFile(c.o.FS, path); err == nil && bytes.Equal(old, text) {
			continue
		}
		if err := vfs.WriteFileAtomic(c.o.FS, path, text); err != nil {
			c.o.Logger.Warn("the advertised host name cannot be written down", zap.String("dir", dir), zap.Error(err))
		}
	}
}
