package netns

import (
	"os/exec"
	"strings"

	"github.com/kbroker/kbroker/test/needs"
)

// Need skips the test unless the hosts have namespaces and the given programs are installed.
func (w *Network) Need(programs ...string) {
	if w.bridge == "" {
		needs.Skip(w.t, "it needs Linux, iproute2 and root")
	}
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			needs.Skip(w.t, err.Error())
		}
	}
}

// Filter applies a rule of nftables to the packets that one host gets from another, until heal is called.
func (w *Network) Filter(from, to int32, rule string) (heal func()) {
	w.Need("nft")
	w.must("netns exec %s nft table ip from%d { chain arriving { type filter hook input priority 0 ; ip saddr %s %s ; } ; }",
		w.host(to), from, w.Addr(from), rule)
	return func() { w.must("netns exec %s nft delete table ip from%d", w.host(to), from) }
}

// Separate drops all packets between two sets of hosts. It takes one command for each host of the first set, so the paths break
// almost at the same time.
func (w *Network) Separate(these, those []int32) (heal func()) {
	w.Need("nft")
	for _, host := range these {
		w.must("netns exec %[1]s nft table ip separated { "+
			"chain arriving { type filter hook input priority 0 ; ip saddr %[2]s drop ; } ; "+
			"chain leaving { type filter hook output priority 0 ; ip daddr %[2]s drop ; } ; }", w.host(host), w.addressSet(those))
	}
	return func() {
		for _, host := range these {
			w.must("netns exec %s nft delete table ip separated", w.host(host))
		}
	}
}

// addressSet returns the addresses of hosts in the syntax of nftables.
func (w *Network) addressSet(hosts []int32) string {
	var addresses []string
	for _, host := range hosts {
		addresses = append(addresses, w.Addr(host))
	}
	return "{ " + strings.Join(addresses, ", ") + " }"
}

// LoseLargePackets drops the packets above 1 kB from one host to another, as a wrong MTU does.
func (w *Network) LoseLargePackets(from, to int32) (heal func()) {
	return w.Filter(from, to, "meta length gt 1000 drop")
}

// Limit lets a host send only so many megabits in a second.
func (w *Network) Limit(host int32, megabits int) (heal func()) {
	w.Need("tc")
	w.must("netns exec %s tc qdisc add dev eth0 root tbf rate %dmbit burst 32k latency 100ms", w.host(host), megabits)
	return func() { w.must("netns exec %s tc qdisc del dev eth0 root", w.host(host)) }
}

// Both returns a function that heals two faults.
func Both(first, second func()) func() {
	return func() {
		first()
		second()
	}
}
