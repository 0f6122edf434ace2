package scram

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var (
	argumentForm  = regexp.MustCompile(`(?s)^\s*([\w-]+)\s*=\s*\[(.*)\]\s*$`)
	argumentField = regexp.MustCompile(`^\s*(name|password|iterations|salt|saltedpassword)=(?:"([^"]*)"|([^,"][^,]*|))(?:,|$)`)
)

// ParseUser parses an argument of --add-scram (KIP-900), such as SCRAM-SHA-256=[name=alice,password=secret]. Its errors
// quote nothing of the argument.
func ParseUser(argument string) (User, error) {
	form := argumentForm.FindStringSubmatch(argument)
	if form == nil {
		return User{}, errors.New("want the form SCRAM-SHA-256=[name=NAME,password=PASSWORD]")
	}
	m, ok := ParseMechanism(form[1])
	if !ok {
		return User{}, errors.New("the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512")
	}
	fields := map[string]string{}
	for rest := form[2]; rest != ""; {
		f := argumentField.FindStringSubmatch(rest)
		if f == nil {
			return User{}, errors.New("the fields are name, password, iterations, salt and saltedpassword; put a value with a comma in double quotes")
		}
		fields[f[1]], rest = f[2]+f[3], rest[len(f[0]):]
	}
	if n := len(fields["name"]); n == 0 || n > MaxNameBytes {
		return User{}, fmt.Errorf("want a name of 1 to %d bytes", MaxNameBytes)
	}
	credential, err := m.fromFields(fields)
	return User{Name: fields["name"], Mechanism: m, Credential: credential}, err
}

func (m Mechanism) fromFields(fields map[string]string) (Credential, error) {
	iterations, err := strconv.Atoi(cmp.Or(strings.TrimSpace(fields["iterations"]), strconv.Itoa(MinIterations)))
	if err != nil || iterations < MinIterations || iterations > MaxIterations {
		return Credential{}, fmt.Errorf("iterations must be a number from %d to %d", MinIterations, MaxIterations)
	}
	salt, err := base64.StdEncoding.DecodeString(fields["salt"])
	if err != nil || len(salt) > MaxSaltBytes {
		return Credential{}, fmt.Errorf("salt must be at most %d bytes in base64", MaxSaltBytes)
	}
	salted, err := base64.StdEncoding.DecodeString(fields["saltedpassword"])
	switch password := fields["password"]; {
	case (password == "") == (fields["saltedpassword"] == ""):
		err = errors.New("give either password or saltedpassword")
	case password != "":
		if len(salt) == 0 {
			salt = NewSalt()
		}
		salted, err = m.SaltPassword(password, salt, int32(iterations))
	case err != nil || len(salted) != m.KeyBytes() || len(salt) == 0:
		err = fmt.Errorf("saltedpassword must be %d bytes in base64 and needs the salt that it was made with", m.KeyBytes())
	}
	if err != nil {
		return Credential{}, err
	}
	return m.FromSaltedPassword(salted, salt, int32(iterations)), nil
}
