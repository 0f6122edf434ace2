package cluster

import (
	"flag"
	"testing"
)

var longRemedies = flag.Bool("long", false, "also follow the remedies that need huge input; make remedies sets it")

func skipUnlessLong(t *testing.T) {
	t.Helper()
	if !*longRemedies {
		t.Skip("this takes long; make remedies runs it")
	}
}
