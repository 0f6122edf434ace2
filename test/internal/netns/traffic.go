package netns

import (
	"os/exec"
	"regexp"
	"strconv"

	"github.com/stretchr/testify/require"
)

var countedBytes = regexp.MustCompile(`bytes (\d+)`)

// Count begins to count the bytes that a host gets from some others, with their IP and TCP headers. It may be called once for a host.
func (w *Network) Count(from []int32, to int32) (soFar func() int) {
	w.Need("nft")
	w.must("netns exec %s nft table ip counted { chain arriving { type filter hook input priority 0 ; ip saddr %s counter ; } ; }",
		w.host(to), w.addressSet(from))
	return func() int {
		out, err := exec.Command("ip", "netns", "exec", w.host(to), "nft", "list table ip counted").Output()
		require.NoError(w.t, err)
		match := countedBytes.FindSubmatch(out)
		require.NotNil(w.t, match, "nft says: %s", out)
		bytes, err := strconv.Atoi(string(match[1]))
		require.NoError(w.t, err)
		return bytes
	}
}
