package auth

import (
	"cmp"
	"strings"
)

// CheckClass returns an error if a broker setting, with or without the prefix of a listener, names SASL code that only Java can run.
func CheckClass(name, value string) error {
	s := clientSettings(map[string]string{name[max(0, strings.LastIndex(name, "sasl.")):]: value}, "")
	return cmp.Or(s.checkClasses(serverClasses), s.checkClasses(loginClasses))
}
