package quorum

import (
	"context"
	"sync"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Subscriber is told of every new image, in log order and from one goroutine (quorum.Q5). Changes that come while it is busy
// are merged into one delta. It may block, but must not wait for a proposal or for WaitPublished.
type Subscriber func(img *metadata.Image, d *metadata.Delta)

// publisher hands images from the loop to the subscribers.
type publisher struct {
	mu struct {
		sync.Mutex
		// ready is set once the node has caught up; nothing is published before.
		ready  bool
		closed bool
		// newest is the latest image. pending leads from the last published image to it.
		newest  *metadata.Image
		pending deltaStack
		// fresh are subscribers that have seen nothing yet.
		fresh     []Subscriber
		published int64
	}
	group *loop.Group
	wake  loop.Hint
	// arrived is notified when an image is put in, progressed when one was published. Closing notifies both.
	arrived, progressed loop.Broadcast
}

func (p *publisher) init(g *loop.Group) {
	p.group, p.wake = g, loop.NewHint()
	p.mu.newest = metadata.Empty()
	p.mu.published = -1
}

// put enters a new image; d leads to it from the image put in before.
func (p *publisher) put(img *metadata.Image, d *metadata.Delta) {
	p.mu.Lock()
	p.mu.newest = img
	if !p.mu.ready {
		p.mu.pending = nil // all subscribers are fresh, and will get the whole image
	}
	p.mu.pending.push(d)
	p.arrived.Notify()
	p.mu.Unlock()
	p.wake.Wake()
}

func (p *publisher) opened() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.ready
}

// open lets the publisher begin.
func (p *publisher) open() {
	p.mu.Lock()
	p.mu.ready = true
	p.mu.Unlock()
	p.wake.Wake()
}

func (p *publisher) close() {
	p.mu.Lock()
	p.mu.closed = true
	p.arrived.Notify()
	p.progressed.Notify()
	p.mu.Unlock()
	p.wake.Wake()
}

// Subscribe adds a subscriber. Its first call brings the whole image as a change from the empty one. It can be called
// before Run and at any time during it, but not from a subscriber.
func (q *Quorum) Subscribe(fn Subscriber) { q.pub.subscribe(fn) }

func (p *publisher) subscribe(fn Subscriber) {
	p.mu.Lock()
	p.mu.fresh = append(p.mu.fresh, fn)
	p.mu.Unlock()
	p.wake.Wake()
}

// run calls the subscribers until the publisher is closed.
func (p *publisher) run() {
	var subscribers []Subscriber
	for p.group.Sleep(context.Background(), loop.Forever, p.wake) {
		for w, ok := p.dequeue(); ok; w, ok = p.dequeue() {
			if w.closed {
				return
			}
			subscribers = p.publish(w, subscribers)
		}
	}
}

// publish makes one round of calls and returns the subscribers for the next round.
func (p *publisher) publish(w publication, subscribers []Subscriber) []Subscriber {
	if d := w.deltas.drain(); d != nil {
		for _, fn := range subscribers {
			fn(w.img, d)
		}
	}
	if len(w.fresh) > 0 {
		whole := metadata.Diff(metadata.Empty(), w.img)
		for _, fn := range w.fresh {
			fn(w.img, whole)
		}
		subscribers = append(subscribers, w.fresh...)
	}
	p.didPublish(w.img.Offset())
	return subscribers
}

// publication is one round of calls.
type publication struct {
	img    *metadata.Image
	deltas deltaStack // empty when only fresh subscribers have something to see
	fresh  []Subscriber
	closed bool
}

func (p *publisher) dequeue() (w publication, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		return publication{closed: true}, true
	}
	if !p.mu.ready || len(p.mu.pending) == 0 && len(p.mu.fresh) == 0 {
		return publication{}, false
	}
	w = publication{img: p.mu.newest, deltas: p.mu.pending, fresh: p.mu.fresh}
	p.mu.pending, p.mu.fresh = nil, nil
	return w, true
}

func (p *publisher) didPublish(offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.published = offset
	p.progressed.Notify()
}

// WaitPublished returns once every subscriber has returned from its call for the image at offset or a later one. It
// returns early with ctx's error or ErrClosed.
func (q *Quorum) WaitPublished(ctx context.Context, offset int64) error {
	return q.pub.wait(ctx, offset)
}

func (p *publisher) wait(ctx context.Context, offset int64) error {
	for {
		p.mu.Lock()
		published, closed, changed := p.mu.published, p.mu.closed, p.progressed.Next()
		p.mu.Unlock()
		if published >= offset {
			return nil
		}
		if closed {
			return ErrClosed
		}
		if err := p.group.Await(ctx, changed); err != nil {
			return err
		}
	}
}
