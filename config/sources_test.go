package config

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

func TestSourcesKeepKeysFlatAndCaseSensitive(t *testing.T) {
	c, report := load(t, Options{
		File:      fileWith(t, "num.partitions=2\nNum.Partitions=9\nplugin.Vault.class=upper\nplugin.vault.class=lower\n"),
		Overrides: []string{"plugin=parent"},
	})
	require.EqualValues(t, 2, c.Topics.Partitions)
	require.Equal(t, "upper", *c.Value("plugin.Vault.class"))
	require.Equal(t, "lower", *c.Value("plugin.vault.class"))
	require.Equal(t, "parent", *c.Value("plugin"))
	require.Equal(t, "Num.Partitions", report.Unknown[0].Key)
}

func TestSourcesReportTheWinningOrigin(t *testing.T) {
	t.Setenv("KAFKA_A", "the process environment is not a source")
	file := fileWith(t, "node.id=1\na=file\nb=file\nc=file\n")
	c, report := load(t, Options{File: file, Env: []string{"KAFKA_B=", "KAFKA_C=env", "KAFKA_D=env"}, Overrides: []string{"c="}})
	require.Equal(t, []Origin{{"a", file}, {"b", "KAFKA_B"}, {"c", "--override"}, {"d", "KAFKA_D"}}, report.Unknown)
	for key, want := range map[string]string{"a": "file", "b": "", "c": "", "d": "env"} {
		require.Equal(t, want, *c.Value(key), key)
	}
}

func TestFileEncodingsAndLineEnds(t *testing.T) {
	const lines = "broker.rack=Halle Süd\n# größer\nlog.dirs=/a,\\\n  /b\n"
	for _, enc := range []encoding.Encoding{
		unicode.UTF8, unicode.UTF8BOM, charmap.ISO8859_1,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			content, err := enc.NewEncoder().String(strings.ReplaceAll(lines, "\n", end))
			require.NoError(t, err)
			c, report := load(t, Options{File: fileWith(t, content)})
			require.Empty(t, report.Unknown, "%v %q", enc, end)
			require.Equal(t, "Halle Süd", c.Node.Rack, "%v %q", enc, end)
			require.Equal(t, []string{"/a", "/b"}, c.Node.LogDirs, "%v %q", enc, end)
		}
	}
}

func TestReadPropertiesOfConcatenatedAndEscapedText(t *testing.T) {
	props, err := ReadProperties(fileWith(t, "a=S\xfcd\n\ufeffb=Süd\n"+`c=\uD83D\uDE00`+"\n"+`d=\\uD83D\\uDE00`+"\ne=1\\"))
	require.NoError(t, err)
	require.Equal(t, map[string]string{"a": "Süd", "b": "Süd", "c": "\U0001F600", "d": `\uD83D\uDE00`, "e": "1"}, props)
}

func TestFileWithoutUsableSettingsIsRefused(t *testing.T) {
	for content, want := range map[string]string{
		"":                                    "holds no broker setting",
		"\xff\xfe":                            "holds no broker setting",
		"# log.dirs=/data\n\n":                "holds no broker setting",
		"broker.rack= \n":                     "holds no broker setting",
		`{"log.dirs": "/data"}`:               "holds no broker setting",
		"bootstrap.servers=host:9092":         "holds no broker setting",
		"\x00\x00\x00\x00":                    "is not text",
		"\xff\xfea\x00=\x001":                 "is not text",
		"log.dirs=/a\na\x00=\x001\x00":        "is not text",
		"a\x00=\x001\x00":                     "UTF-16 without a byte order mark",
		"\xff\xfe\n\x00log.retention.ms=-1\n": "begins as UTF-16 but is not",
	} {
		file := fileWith(t, content)
		_, _, err := Load(Options{File: file, Env: []string{"KAFKA_NODE_ID=2"}})
		require.ErrorContains(t, err, want, "%q", content)
		require.ErrorContains(t, err, file)
	}
	_, report := load(t, Options{File: fileWith(t, ""), Env: []string{"KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_LOG_DIRS=/a"}})
	require.Len(t, report.Warnings, 1, "the environment configures the node, so the file is a placeholder")
}

func TestTrailingCommaInMapValues(t *testing.T) {
	c, _ := load(t, Options{Overrides: []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,", "max.connections.per.ip.overrides=host:5, ",
	}})
	require.Equal(t, Plaintext, c.Node.Listeners[0].SecurityProtocol)
	require.Equal(t, map[string]int32{"host": 5}, c.Sockets.MaxPerIPOverrides)
}

func TestBlanksAroundValuesChangeNothing(t *testing.T) {
	var plain, padded []string
	for _, k := range brokerKeys.keys {
		if d := k.shownDefault(); d != nil && k.Name != "controller.listener.names" {
			plain, padded = append(plain, k.Name+"="+*d), append(padded, k.Name+"= "+*d+" \t")
		}
	}
	want, _ := load(t, Options{Overrides: plain})
	got, _ := load(t, Options{Overrides: padded})
	require.Equal(t, 168*time.Hour, got.topic.Retention)
	got.layers = want.layers
	require.Equal(t, want, got)
}

func TestDedupeBufferBound(t *testing.T) {
	load(t, Options{Overrides: []string{"log.cleaner.dedupe.buffer.size=1048576"}})
	_, _, err := Load(Options{Overrides: []string{"log.cleaner.dedupe.buffer.size=1048575"}})
	require.ErrorContains(t, err, "at least 1MB")
}
