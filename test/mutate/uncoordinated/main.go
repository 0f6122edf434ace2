// Command uncoordinated writes bin/uncoordinated/overlay.json; see mutate.Uncoordinated. Run it in the root of the module.
package main

import (
	"fmt"
	"os"

	"github.com/kbroker/kbroker/test/mutate"
)

func main() {
	if _, err := mutate.Uncoordinated(".", "bin/uncoordinated"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
