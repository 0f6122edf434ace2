package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// recovered turns a panic into an error about the thing being read (kerberos.K3). Call it with defer.
func recovered(err *error, what string) {
	if recover() != nil {
		*err = errors.New(what + " is malformed")
	}
}

// Config is the content of krb5.conf.
type Config = config.Config

// maxIncludeDepth ends a cycle of files that include each other.
const maxIncludeDepth = 8

var includedName = regexp.MustCompile(`^([\w-]+|[^.].*\.conf)$`)

// LoadConfig reads krb5.conf with the files that it includes.
func LoadConfig(path string, readText func(path string) (string, error)) (c *Config, err error) {
	defer recovered(&err, "the file")
	r := configReader{readText, map[string][]string{}}
	if err := r.read(path, 0); err != nil {
		return nil, err
	}
	slices.Reverse(r.sections["[libdefaults]"]) // the first value of a key counts, and the library takes the last
	r.sections["[libdefaults]"] = slices.Concat(javaEncryptionTypes(r.sections["[libdefaults]"]), r.sections["[libdefaults]"])
	var lines []string
	for _, name := range []string{"[libdefaults]", "[realms]", "[domain_realm]"} {
		lines = append(append(lines, name), r.sections[name]...)
	}
	c, err = config.NewFromString(strings.Join(lines, "\n"))
	if _, harmless := errors.AsType[config.UnsupportedDirective](err); harmless {
		return c, nil
	}
	return c, err
}

// javaEncryptionTypes returns lines that give the library Java's defaults: the permitted types, or else the library's
// own with the AES types of RFC 8009 added.
func javaEncryptionTypes(libdefaults []string) []string {
	types := "aes256-cts-hmac-sha1-96 aes128-cts-hmac-sha1-96 aes256-cts-hmac-sha384-192 aes128-cts-hmac-sha256-128 " +
		"des3-cbc-sha1-kd arcfour-hmac-md5"
	for _, line := range libdefaults {
		key, value, _ := strings.Cut(line, "=")
		permitted := strings.Fields(strings.ReplaceAll(value, ",", " "))
		onlyNames := !slices.ContainsFunc(permitted, func(name string) bool { return etypeID.ETypesByName[name] == 0 })
		if strings.TrimSpace(key) == "permitted_enctypes" && len(permitted) > 0 && onlyNames { // not MIT's DEFAULT or -name
			types = strings.Join(permitted, " ")
		}
	}
	return []string{"default_tkt_enctypes = " + types, "default_tgs_enctypes = " + types}
}

// configReader merges the sections of several files, because the library knows neither include nor includedir.
type configReader struct {
	readText func(path string) (string, error)
	sections map[string][]string
}

func (r configReader) read(path string, depth int) error {
	if depth > maxIncludeDepth {
		return fmt.Errorf("%s includes itself", path)
	}
	text, err := r.readText(path)
	section := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch word, argument, _ := strings.Cut(line, " "); {
		case err != nil:
			return err
		case word == "include":
			err = r.read(strings.TrimSpace(argument), depth+1)
		case word == "includedir":
			err = r.readDir(strings.TrimSpace(argument), depth+1)
		case strings.HasPrefix(line, "["):
			section = word
		case strings.HasPrefix(line, "dns_canonicalize_hostname"): // unused here, and the library refuses its value "fallback"
		default:
			r.sections[section] = append(r.sections[section], line)
		}
	}
	return err
}

func (r configReader) readDir(dir string, depth int) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if err == nil && !e.IsDir() && includedName.MatchString(e.Name()) {
			err = r.read(filepath.Join(dir, e.Name()), depth)
		}
	}
	return err
}

// Keytab names the keys of one principal in a file. The file is read at every use, so new keys need no restart.
type Keytab struct {
	path  string
	name  types.PrincipalName
	realm string
}

// OpenKeytab checks that a file holds keys of a principal. A principal without a realm is in defaultRealm.
func OpenKeytab(path, principal, defaultRealm string) (Keytab, error) {
	name, realm := types.ParseSPNString(principal)
	k := Keytab{path, name, cmp.Or(realm, defaultRealm)}
	keys, err := k.load()
	if err != nil {
		return k, err
	}
	var found []string
	for _, e := range keys.Entries {
		found = append(found, fullName(e.Principal.Components, e.Principal.Realm))
	}
	if !slices.Contains(found, k.principal()) {
		lists.Sort(found)
		return k, fmt.Errorf("keytab %s has no key of %s: set principal to one of %v", path, k.principal(), slices.Compact(found))
	}
	return k, nil
}

// Realm returns the realm of the principal.
func (k Keytab) Realm() string { return k.realm }

func (k Keytab) principal() string { return fullName(k.name.NameString, k.realm) }

func fullName(components []string, realm string) string {
	return strings.Join(components, "/") + "@" + realm
}

// ownKeys returns the keys of the principal, with the highest version first. Where Java takes that one, the library takes the first
// with the latest timestamp, so they all get the same.
func (k Keytab) ownKeys() (*keytab.Keytab, error) {
	all, err := k.load()
	if err != nil {
		return nil, err
	}
	own := keytab.New()
	for _, e := range all.Entries {
		if e.Principal.Realm == k.realm && slices.Equal(e.Principal.Components, k.name.NameString) {
			own.Entries = append(own.Entries, e)
		}
	}
	sort.SliceStable(own.Entries, func(i, j int) bool {
		a, b := &own.Entries[i], &own.Entries[j]
		return cmp.Or(cmp.Compare(a.KVNO, b.KVNO), a.Timestamp.Compare(b.Timestamp)) > 0
	})
	for i := range own.Entries {
		own.Entries[i].Timestamp = own.Entries[0].Timestamp
	}
	return own, nil
}

func (k Keytab) load() (keys *keytab.Keytab, err error) {
	defer recovered(&err, "keytab "+k.path)
	content, err := os.ReadFile(k.path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the keytab: %w", err)
	}
	if keys = keytab.New(); keys.Unmarshal(content) != nil {
		return nil, fmt.Errorf("%s is not a keytab, or it is cut off: export it again with ktadd", k.path)
	}
	return keys, nil
}
