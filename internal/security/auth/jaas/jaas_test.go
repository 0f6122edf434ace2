package jaas

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOptionsInEveryNotation(t *testing.T) {
	type options = map[string]string
	for text, want := range map[string]options{
		``:                                 {},
		`a="x y" b='it"s' c=bare d=""`:     {"a": "x y", "b": `it"s`, "c": "bare", "d": ""},
		"a = 1\r\n\ta=2":                   {"a": "2"},
		`a="\"\\\t\101\477\q\é"`:           {"a": "\"\\\tA'7qé"},
		`"user_g h"="p;{}=" user_e@f=ü`:    {"user_g h": "p;{}=", "user_e@f": "ü"},
		"a=1// b=2\n/* c='3\n */d=\"//4\"": {"a": "1", "d": "//4"},
	} {
		m, err := ParseValue("x.Module REQUIRED " + text + " ;\n")
		require.NoError(t, err, text)
		require.Equal(t, Module{"x.Module", want}, m)
		require.Equal(t, "x.Module", fmt.Sprintf("%+v", m))
	}
}

func TestErrorsGiveAPositionAndQuoteNothing(t *testing.T) {
	for text, want := range map[string]string{
		`M required p="hush;`:               "line 1, column 14: a quote is not closed",
		"M required\nu=\"a p=\"hush\";":     "line 2, column 13: a quote is not closed",
		`M required p=two hush;`:            "want '='",
		`M required p="hush"`:               "want ';'",
		`M required hush=;`:                 "want a value",
		`M hush;`:                           "want required,",
		`M required; hush required;`:        "one login module only",
		`KafkaServer { M required p=hush;}`: "syntax of a JAAS file",
		`M required /* hush`:                "comment is not closed",
		``:                                  "want the class",
	} {
		_, err := ParseValue(text)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hush")
	}
}

func TestFileWithSeveralSectionsAndModules(t *testing.T) {
	sections, err := ParseFile("// brokers\nKafkaServer {\n A required a=1;\n B optional;\n};\nx.KafkaServer{C sufficient;};")
	require.NoError(t, err)
	require.Equal(t, "map[KafkaServer:[A B] x.KafkaServer:[C]]", fmt.Sprint(sections))
	for text, want := range map[string]string{"S { A required;": "want '};'", "S {}": "want ';'", "S {}; S {};": "same name", "A required;": "want '{'"} {
		_, err := ParseFile(text)
		require.ErrorContains(t, err, want)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`M required a="b\101" /* c */;`)
	f.Add("S { M optional a='b'; }; // c")
	f.Fuzz(func(t *testing.T, text string) {
		_, asValue := ParseValue(text)
		_, asFile := ParseFile(text)
		require.False(t, asValue == nil && asFile == nil, "no text is both")
	})
}
