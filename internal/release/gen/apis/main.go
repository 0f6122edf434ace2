// Command apis writes the API reference and the last section of the differences from Kafka, both from the registrations of the
// request handlers. It is run by go generate.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/server/api"
)

func main() {
	docs := flag.String("docs", "docs", "directory of the manual")
	flag.Parse()
	if err := write(filepath.Join(*docs, "reference/apis.md"), filepath.Join(*docs, "understand/differences.md")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func write(referencePath, differencesPath string) error {
	var reference bytes.Buffer
	if err := api.WriteDocument(&reference); err != nil {
		return err
	}
	differences, err := os.ReadFile(differencesPath)
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(referencePath, reference.Bytes(), 0o644),
		os.WriteFile(differencesPath, []byte(api.WithDeviations(string(differences))), 0o644))
}
