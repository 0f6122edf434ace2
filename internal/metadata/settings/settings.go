package settings

import (
	"maps"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Resolve returns the effective configuration of a node in an image, and the dynamic configs that it had to leave out.
func Resolve(static *config.Config, nodeID int32, img *metadata.Image) (*config.Config, []config.Problem) {
	return ResolveWith(static, img, img.Config(metadata.ResourceBroker, strconv.Itoa(int(nodeID))))
}

// ResolveWith is Resolve for a node whose own dynamic configs are not, or not yet, those of the image.
func ResolveWith(static *config.Config, img *metadata.Image, own map[string]string) (*config.Config, []config.Problem) {
	if img.SyncsByDefault() {
		static = static.SyncingByDefault()
	}
	return static.WithDynamic(img.Config(metadata.ResourceBroker, ""), own)
}

// Effective keeps the effective configuration of one node. It is safe for concurrent use.
type Effective struct {
	static *config.Config
	nodeID int32
	newest func() *metadata.Image
	last   atomic.Pointer[resolved]
	// updating keeps all readers from building the same configuration at once.
	updating sync.Mutex
}

type resolved struct {
	image   *metadata.Image
	config  *config.Config
	skipped []config.Problem
}

// New returns the configuration of a node. newest returns its newest image, and must be as cheap as an atomic load.
func New(static *config.Config, nodeID int32, newest func() *metadata.Image) *Effective {
	e := &Effective{static: static, nodeID: nodeID, newest: newest}
	e.last.Store(&resolved{image: metadata.Empty(), config: static})
	return e
}

// Current returns the configuration in the newest image. The pointer changes only if the images Differ.
func (e *Effective) Current() *config.Config {
	if last := e.last.Load(); last.image == e.newest() {
		return last.config
	}
	e.updating.Lock()
	defer e.updating.Unlock()
	next := &resolved{image: e.newest()}
	next.config, next.skipped = e.At(next.image)
	e.last.Store(next)
	return next.config
}

// At is Resolve for this node. It serves those who must keep in step with an image that may not be the newest.
func (e *Effective) At(img *metadata.Image) (*config.Config, []config.Problem) {
	if last := e.last.Load(); !Differ(e.nodeID, last.image, img) {
		return last.config, last.skipped
	}
	return Resolve(e.static, e.nodeID, img)
}

// Differ reports whether two images give a node different configurations.
func Differ(nodeID int32, a, b *metadata.Image) bool {
	differ := func(name string) bool {
		return !maps.Equal(a.Config(metadata.ResourceBroker, name), b.Config(metadata.ResourceBroker, name))
	}
	return differ("") || differ(strconv.Itoa(int(nodeID))) || a.SyncsByDefault() != b.SyncsByDefault()
}
