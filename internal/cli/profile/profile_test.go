package profile

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	"golang.org/x/text/encoding/unicode"
)

func TestConcurrentUpdatesKeepEveryProfileAndStayPrivate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "profiles.yaml")
	require.NoError(t, os.WriteFile(path, nil, 0o644))
	require.NoError(t, os.WriteFile(path+".tmp", []byte("left by a crash"), 0o644))
	var want []Profile
	var writers errgroup.Group
	for i, text := range []string{"007", "no", "null", " a: #b ", "2026-01-31", `ä"\`, "1e3", "*x"} {
		p := Profile{Name: fmt.Sprint("Prod.EU", i), Bootstrap: "a.invalid:1", User: text, Password: text, TLS: true}
		want = append(want, p)
		writers.Go(func() error { return Update(path, func(s *Set) error { s.Put(p); return nil }) })
	}
	require.NoError(t, writers.Wait())
	s, err := Load(path)
	require.NoError(t, err)
	require.ElementsMatch(t, want, s.Profiles)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode().Perm())
}

const oneProfile = "profiles:\r\n- name: a\r\n  bootstrap: a.invalid\r\n"

func TestFileFromAWindowsEditor(t *testing.T) {
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(oneProfile)
	require.NoError(t, err)
	for _, content := range []string{"\ufeff" + oneProfile, wide} {
		s, err := parse([]byte(content))
		require.NoError(t, err)
		require.Equal(t, []Profile{{Name: "a", Bootstrap: "a.invalid"}}, s.Profiles)
	}
}

func TestBrokenFileIsKeptAndNotQuoted(t *testing.T) {
	for tail, want := range map[string]string{
		"  password: *secret": "invalid YAML", "  password: @secret": "line 4", "  password: 007": "profiles[0].password",
		"  secret: x": "unknown key", "  tls: secret": "profiles[0].tls", "- {name: a, bootstrap: b.invalid}": "unique name",
	} {
		path := filepath.Join(t.TempDir(), "profiles.yaml")
		require.NoError(t, os.WriteFile(path, []byte(oneProfile+tail), 0o600))
		err := Update(path, func(*Set) error { return nil })
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
		kept, _ := os.ReadFile(path)
		require.Equal(t, oneProfile+tail, string(kept))
	}
}

func TestPushedProfilesAreDeletedInAnyOrder(t *testing.T) {
	for _, order := range [][2]string{{"a", "b"}, {"b", "a"}} {
		s := &Set{}
		for _, name := range []string{"prod", "a", "b", "a", "a"} {
			s.Push(Profile{Name: name})
		}
		s.Delete(order[0])
		require.Equal(t, order[1], s.Current)
		s.Delete(order[1])
		require.Equal(t, &Set{Current: "prod", Profiles: []Profile{{Name: "prod"}}}, s)
	}
}
