package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// output runs a command in dir and returns the lines that it prints. Its complaints go to standard error.
func output(ctx context.Context, dir, name string, args ...string) ([]string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", name, args[0], err)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' }), nil
}

// writeOverlay writes instrumented copies of the module's sources to dir. It returns the file for the go command's -overlay.
func writeOverlay(ctx context.Context, dir string) (string, error) {
	const files = `{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{range .TestGoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}` +
		`{{range .XTestGoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}`
	names, err := output(ctx, "", "go", "list", "-f", files, "./...")
	if err != nil {
		return "", err
	}
	var in instrumenter
	copies := map[string]string{}
	for i, name := range names {
		src, err := os.ReadFile(name)
		if err != nil {
			return "", err
		}
		if src, err = in.rewrite(name, src); err != nil {
			return "", err
		}
		if src == nil {
			continue
		}
		copies[name] = filepath.Join(dir, strconv.Itoa(i)+".go")
		if err := os.WriteFile(copies[name], src, 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": copies})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o600)
}

// compile builds the instrumented tests of the chosen packages in dir, and returns the tests that match o.run.
func compile(ctx context.Context, dir string, o options) ([]*test, error) {
	overlay, err := writeOverlay(ctx, dir)
	if err != nil {
		return nil, err
	}
	const withTests = `{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Dir}}{{end}}`
	packages, err := output(ctx, "", "go", append([]string{"list", "-f", withTests}, o.packages...)...)
	if err != nil {
		return nil, err
	}
	var tests []*test
	for i, line := range packages {
		pkg, pkgDir, _ := strings.Cut(line, " ")
		binary := filepath.Join(dir, strconv.Itoa(i)+".test")
		if _, err := output(ctx, "", "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", binary, pkg); err != nil {
			return nil, err
		}
		names, err := output(ctx, pkgDir, binary, "-test.list", o.run)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if strings.HasPrefix(name, "Test") && !o.skip.MatchString(name) {
				tests = append(tests, &test{pkg: pkg, dir: pkgDir, binary: binary, name: name, short: o.short})
			}
		}
	}
	return tests, nil
}
