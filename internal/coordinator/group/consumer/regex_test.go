package consumer

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/metadata"
)

func TestRegexIsBoundedByItsExpandedSize(t *testing.T) {
	require.NoError(t, validateRegex(`[a-z]{1,249}\.v\d{1,3}`))
	require.NoError(t, validateRegex(strings.Repeat("orders-.*|payments|", 1700)+"t"))
	require.ErrorIs(t, validateRegex(strings.Repeat(".{0,1000}", 1000)), kerr.InvalidRegularExpression)
}

func TestRegexThatIsSlowIsAbandonedAlone(t *testing.T) {
	topics := append(slices.Repeat([]*metadata.Topic{{Name: "a"}}, 1000), &metadata.Topic{Name: "b"})
	job := &Resolution{topics: slices.Values(topics), matches: map[string][]string{".*": nil, "b": nil}}
	var spent time.Duration
	job.Match(func() time.Time { return time.Unix(0, 0).Add(spent) }, func(string) bool { spent += time.Second; return true })
	require.LessOrEqual(t, spent, maxMatchTime)
	require.Equal(t, []string{".*"}, job.abandoned)
	require.Equal(t, []string{"b"}, job.matches["b"])
}
