package tlsconfig

import (
	"crypto/x509"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each line of subjects.tsv has a subject in DER and what Java's X500Principal.getName returned for it.
func TestSubjectsAreWrittenAsJavaDoes(t *testing.T) {
	recorded, err := os.ReadFile("testdata/subjects.tsv")
	require.NoError(t, err)
	require.NotEmpty(t, recorded)
	for line := range strings.Lines(string(recorded)) {
		fields := strings.Split(line, "\t")
		der, err := hex.DecodeString(fields[0])
		require.NoError(t, err)
		require.Equal(t, fields[1], subjectOf(&x509.Certificate{RawSubject: der}))
	}
}

func TestMappingRules(t *testing.T) {
	const subject = `CN=Client One,OU=Unit,O=Org\, Inc.,L=Munich,ST=Bavaria,C=DE`
	for text, want := range map[string]string{
		`DEFAULT`:                                        subject,
		`RULE:^CN=(.*?),.*$/$1/L`:                        "client one",
		`RULE:CN=Client/x/ , DEFAULT,`:                   subject,
		`RULE:^CN=(.*?),OU=(.*?),.*$/$1@$3/`:             "Client One@$3",
		`RULE:^CN=(.*?),.*$/$12/`:                        "Client One2",
		`RULE:(.*)/$1@x/`:                                subject + "@x@x",
		"RULE:a\\/b/x/,\n RULE:^.*OU=(\\w+).*$/a\\/$1/U": "A/UNIT",
		`RULE:^X=(.*)$/$1/`:                              "",
	} {
		rules, err := parseRules(text)
		require.NoError(t, err)
		got, err := mapSubject(rules, subject)
		require.Equal(t, want, got, text)
		require.Equal(t, want == "", err != nil, text)
	}
	for _, text := range []string{`RULE:^CN=(.*?),.*$/$1`, `RULE:a/$1/X`, `rule:a/b/`, `FOO`, `DEFAULT DEFAULT`, `RULE:(/x/`} {
		_, err := parseRules(text)
		require.ErrorContains(t, err, "Invalid rule", text)
	}
}
