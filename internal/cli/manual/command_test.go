package manual

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

const (
	fullDisk = "## A disk is `full`\n\n```sh\n# no heading\n\tdf\n```\n\n### Afterwards\n\nWait.\n"
	disks    = "# Disks\n\n" + fullDisk + "\n## Flags\n\nSee [the limits](hidden.md).\n"
)

func run(args ...string) (string, error) {
	c := Command(fstest.MapFS{
		"README.md":           {Data: []byte("# Contents\r\n")},
		"deploy/limits.md":    {Data: []byte("# Planning\n\nNo disk stays full.\n\n## Zones\n")},
		"operate/disks.md":    {Data: []byte(disks)},
		"reference/limits.md": {Data: []byte("# Limits\n\nSet log.retention.ms.\n| `retention.ms` | A week |\n")},
		"start/errors.md":     {Data: []byte("# Errors\n\n`NOT_ENOUGH_REPLICAS`\n`size too large`\n`FencedMemberException`\n`error`\n")},
		"reference/many.md":   {Data: []byte(strings.Repeat("# Often\n", 12))},
	})
	var out strings.Builder
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs(append([]string{}, args...))
	err := c.Execute()
	return out.String(), err
}

func TestPagesSectionsAndSearches(t *testing.T) {
	for line, want := range map[string]string{
		"":                      "# Contents\n",
		"Disks":                 disks,
		"docs/disks.md":         disks,
		"../operate/disks.md":   disks,
		`docs\operate\disks.md`: disks,
		"disks#a-disk-is-full":  fullDisk,
		"disks#A disk is full":  fullDisk,
		"(docs/disks.md).":      disks,
		"How do I see a limit?": "kbroker docs operate/disks#flags\n    See the limits.\n",
		"limits#zones":          "## Zones\n",
		"limits":                "kbroker docs deploy/limits\n    Planning\nkbroker docs reference/limits\n    Limits\n",
		"--search disks":        "kbroker docs operate/disks#disks\n    Disks\n",
		"RETENTION_MS:":         "kbroker docs reference/limits#limits\n    `retention.ms` | A week\n",
		"see limit":             "kbroker docs operate/disks#flags\n    See the limits.\n",
	} {
		got, err := run(strings.Fields(line)...)
		require.NoError(t, err, line)
		require.Equal(t, want, got, line)
	}
}

func TestAPastedMessageFindsTheLineThatQuotesIt(t *testing.T) {
	for message, want := range map[string]string{
		`KafkaError{val=10,str="Broker: Message size too large"}`:           "`size too large`",
		"org.apache.kafka.common.errors.NotEnoughReplicasException: 1 of 2": "`NOT_ENOUGH_REPLICAS`",
		"Caused by: FencedMemberException: member 7, see docs/other.md":     "`FencedMemberException`",
		"error: size too large": "`size too large`",
		"KAFKA_RETENTION_MS=5":  "`retention.ms` | A week",
	} {
		got, err := run(message)
		require.NoError(t, err, message)
		require.Equal(t, []string{"    " + want, ""}, strings.Split(got, "\n")[1:], message)
	}
}

func TestAHeadingComesBeforeAMention(t *testing.T) {
	got, err := run("full disk")
	require.NoError(t, err)
	require.Regexp(t, `(?s)#a-disk-is-full\n.*#planning\n`, got)
}

func TestALongListIsCutUnlessAllAreAskedFor(t *testing.T) {
	got, _ := run("often")
	require.Equal(t, 10, strings.Count(got, "#often"))
	require.Contains(t, got, "10 of 12")
	got, _ = run("often", "--search")
	require.Equal(t, 12, strings.Count(got, "#often"))
}

func TestWhatIsNotFoundIsAnError(t *testing.T) {
	for argument, want := range map[string]string{
		"disks#full-disk":     "try kbroker docs operate/disks#a-disk-is-full",
		"operate/disk":        "no page",
		"some unknown error":  "nothing on",
		"disks#no-heading":    "no section",
		"internals/limits.md": "no page",
		"disk week":           "nothing on",
		"lag":                 "nothing on",
		"hidden":              "nothing on",
		"(*\xff":              "nothing on",
		"#":                   "nothing on",
		"--search":            "nothing on",
	} {
		_, err := run(argument)
		require.ErrorContains(t, err, want, argument)
	}
}

func TestTheShellCompletesPages(t *testing.T) {
	got, err := run("__complete", "op")
	require.NoError(t, err)
	require.Regexp(t, "^operate/disks\n:4\n", got)
}
