package output

import (
	"strings"
	"testing"
)

func TestAHugeCellDoesNotWidenItsColumn(t *testing.T) {
	var out strings.Builder
	huge := strings.Repeat("g", MaxColumnWidth+1)
	table := NewTable(&out, "GROUP", "STATE")
	table.Row(huge, "Empty")
	table.Row("bücherei", "")
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}
	if want := "GROUP     STATE\n" + huge + "  Empty\nbücherei  -\n"; out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
