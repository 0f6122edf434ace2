package controlnet

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Directory knows the controllers' addresses and which one is active. Addresses in the metadata take precedence, because they
// follow a dynamic quorum. Configured ones serve static quorums and the first contact. It is safe for concurrent use.
type Directory struct {
	members  func() []*metadata.Controller
	listener string // the controller listener that this node dials
	voters   map[int32]string
	// configured has the voters or the bootstrap servers, and addresses also the further ones to try.
	configured, addresses []string

	mu struct {
		sync.Mutex
		active Active
		// named is set when SetActive was given the address. Otherwise every use looks it up, because raft may name a leader
		// before the metadata has its address.
		named bool
		next  int
		// own has the id and the address that the last answer of an active controller has named.
		own Active
		// kafka is what the controllers serve while they are Apache Kafka's. kraftVoters are the addresses in their log.
		kafka       peer.Versions
		kraftVoters []string
		// tenure ends, and is replaced, when active changes.
		tenure context.Context
		end    context.CancelFunc
	}
}

// Active is the active controller.
type Active struct {
	// ID is -1 when it is not known.
	ID    int32
	Epoch int32
	// Address is host:port, empty when it is not known.
	Address string
}

// NewDirectory returns a Directory of the configured voters or bootstrap servers. others are further addresses to try. members
// returns the current members of a dynamic quorum.
func NewDirectory(node *config.Node, others []string, members func() []*metadata.Controller) *Directory {
	d := &Directory{members: members, voters: map[int32]string{}}
	if len(node.ControllerListeners) > 0 {
		d.listener = node.ControllerListeners[0]
	}
	for _, v := range node.Voters {
		a := net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port)))
		d.voters[v.ID] = a
		d.addresses = append(d.addresses, a)
	}
	d.configured = d.addresses
	if len(node.Voters) == 0 {
		d.configured, d.addresses = node.BootstrapServers, slices.Concat(node.BootstrapServers, others)
	}
	d.setLocked(Active{ID: model.NoLeader, Epoch: -1}, false)
	return d
}

// Address returns where a member of the quorum is reached.
func (d *Directory) Address(id model.MemberID) (string, error) {
	for _, c := range d.members() {
		if c.Member == id {
			if a := c.Address(d.listener); a != "" {
				return a, nil
			}
		}
	}
	if a, ok := d.voters[id.Node()]; ok {
		return a, nil
	}
	// A new member knows only the leader until it has received the log.
	if a, _ := d.Active(); a.ID == id.Node() && a.Address != "" {
		return a.Address, nil
	}
	return "", fmt.Errorf("it is not known where controller %d is", id.Node())
}

// voter returns the address of a voter, or "" if it is unknown.
func (d *Directory) voter(id int32) string {
	for _, c := range d.members() {
		if c.Voter && c.Member.Node() == id {
			return c.Address(d.listener)
		}
	}
	return d.voters[id]
}

// noteOwnAddress records the address that the active controller has given as its own. It may be empty.
func (d *Directory) noteOwnAddress(id int32, address string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.own = Active{ID: id, Address: address}
}

// ownAddress returns the address that belongs to a controller alone, or "" if that is unknown. This node may be unable to reach it.
func (d *Directory) ownAddress(id int32) string {
	known := d.voter(id)
	d.mu.Lock()
	defer d.mu.Unlock()
	if known == "" && d.mu.own.ID == id {
		return d.mu.own.Address
	}
	return known
}

// readdress gives the active controller a better address. Requests that are under way at the old one go on.
func (d *Directory) readdress(a Active, address string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.active == a {
		d.mu.active.Address, d.mu.named = address, true
	}
}

// SetActive records the quorum's leader. It ignores an older epoch. An empty address stands for the known one.
func (d *Directory) SetActive(a Active) {
	named := a.Address != ""
	if !named {
		a.Address = d.voter(a.ID)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if a.Address == "" && a.ID == d.mu.active.ID {
		a.Address = d.mu.active.Address
	}
	if a.Epoch < d.mu.active.Epoch || a == d.mu.active {
		return
	}
	d.setLocked(a, named)
}

func (d *Directory) setLocked(a Active, named bool) {
	if d.mu.end != nil {
		d.mu.end()
	}
	d.mu.active, d.mu.named = a, named
	d.mu.tenure, d.mu.end = context.WithCancel(context.Background()) //nolint:fatcontext // each tenure is a new one
}

// Active returns the active controller, and a context that ends when that is replaced or forgotten.
func (d *Directory) Active() (a Active, tenure context.Context) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := d.mu.active; !d.mu.named {
		if now.Address = d.voter(now.ID); now.Address != "" && now != d.mu.active {
			d.setLocked(now, false)
		}
	}
	return d.mu.active, d.mu.tenure
}

// Any returns the address of the active controller. If that is unknown, it rotates through all controllers. It returns "" if
// there are none.
func (d *Directory) Any() string {
	addresses := slices.Clone(d.addresses)
	for _, c := range d.members() {
		if a := c.Address(d.listener); a != "" && !slices.Contains(addresses, a) {
			addresses = append(addresses, a)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.active.Address != "" {
		return d.mu.active.Address
	}
	for _, a := range d.mu.kraftVoters {
		if !slices.Contains(addresses, a) {
			addresses = append(addresses, a)
		}
	}
	if len(addresses) == 0 {
		return ""
	}
	d.mu.next++
	return addresses[d.mu.next%len(addresses)]
}

// Invalidate forgets an active controller that was unreachable or denied being active.
func (d *Directory) Invalidate(a Active) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.active == a && a.ID != model.NoLeader {
		d.setLocked(Active{ID: model.NoLeader, Epoch: a.Epoch}, false)
	}
}

// KafkaAPIs returns what the controllers serve while they are Apache Kafka's, and otherwise nil.
func (d *Directory) KafkaAPIs() peer.Versions {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.kafka
}

func (d *Directory) setKafkaAPIs(v peer.Versions) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.kafka = v
}

// SetKRaftVoters names the listeners of the voters of Apache Kafka's dynamic quorum, which may have left all configured addresses.
func (d *Directory) SetKRaftVoters(endpoints []model.KRaftEndpoint) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.kraftVoters = nil
	for _, e := range endpoints {
		if e.Name == d.listener {
			d.mu.kraftVoters = append(d.mu.kraftVoters, hostPort(e.Host, int32(e.Port)))
		}
	}
}

// staticKRaftVoter returns the configured address of a voter, or "" once Kafka's log has named the voters.
func (d *Directory) staticKRaftVoter(id int32) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.mu.kraftVoters) > 0 {
		return ""
	}
	return d.voters[id]
}

// leaveKafka forgets Kafka's active controller and its epoch, which means nothing in kbroker's quorum. The addresses stay.
func (d *Directory) leaveKafka() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.kafka = nil
	d.mu.next = max(d.mu.next-1, 0) // Any repeats the address that has just answered
	d.setLocked(Active{ID: model.NoLeader, Epoch: -1}, false)
}
