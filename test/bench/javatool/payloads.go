package javatool

import (
	"fmt"
	"math/rand/v2"
)

// JSONPayloads returns lines of exactly size bytes, which are the same in every run. The tool's own records are random letters. lz4 stores
// those unchanged, so a broker would have nothing to decode.
func JSONPayloads(size int) (lines []byte) {
	const count, beforeNote, end = 10_000, `],"note":"`, `"}`
	random := rand.New(rand.NewPCG(1, 2))
	states := []string{"new", "paid", "packed", "shipped", "returned"}
	for range count {
		line := fmt.Sprintf(`{"id":%d,"items":[`, random.IntN(1e9))
		for separator := ""; ; separator = "," {
			item := fmt.Sprintf(`%s{"sku":"%06x","cents":%d,"state":%q}`, separator, random.IntN(1<<24), random.IntN(1e5), states[random.IntN(len(states))])
			if len(line)+len(item)+len(beforeNote+end) > size {
				break
			}
			line += item
		}
		lines = fmt.Appendf(lines, "%-*s%s\n", size-len(end), line+beforeNote, end)
	}
	return lines
}
