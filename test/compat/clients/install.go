package clients

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// interpreters are the programs of the languages whose packages are installed, by the name of their folder.
var interpreters = map[string]string{"python": "python3", "node": "node"}

// Installed is kafka.Installed for the packages listed in a file of a language's directory. A changed list or interpreter
// version gets a new installation.
func Installed(ctx context.Context, language, list string, install func(dir string) error) (string, error) {
	text, err := Files.ReadFile(language + "/" + list)
	if err != nil {
		return "", err
	}
	version, err := kafka.Command(ctx, interpreters[language], "--version").Output()
	if err != nil {
		return "", fmt.Errorf("%s --version: %w", interpreters[language], err)
	}
	sum := sha256.Sum256(append(text, version...))
	return kafka.Installed(fmt.Sprintf("%s-%x", language, sum[:4]), install)
}

// Python returns an interpreter with the packages of python/requirements.txt. The first call installs them and writes the
// output to log.
func Python(ctx context.Context, log io.Writer) (string, error) {
	return PythonWith(ctx, log, "requirements.txt")
}

// PythonWith is Python for another list of packages in the folder python.
func PythonWith(ctx context.Context, log io.Writer, list string) (string, error) {
	env, err := Installed(ctx, "python", list, func(dir string) error {
		text, err := Files.ReadFile("python/" + list)
		if err != nil {
			return err
		}
		wanted := filepath.Join(dir, filepath.Base(list))
		return errors.Join(
			kafka.Run(kafka.Command(ctx, "python3", "-m", "venv", dir), log),
			os.WriteFile(wanted, text, 0o600),
			kafka.Run(kafka.Command(ctx, filepath.Join(dir, "bin", "python"), "-m", "pip", "install", "--quiet",
				"--disable-pip-version-check", "--no-deps", "--requirement", wanted), log))
	})
	return filepath.Join(env, "bin", "python"), err
}

// NodeModules returns the folder with the packages of a list. install runs beside a copy of the list, unless they are cached.
func NodeModules(ctx context.Context, list string, install func(dir string) error) (string, error) {
	dir, err := Installed(ctx, "node", list, func(dir string) error {
		text, err := Files.ReadFile("node/" + list)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(list)), text, 0o600); err != nil {
			return err
		}
		return install(dir)
	})
	return filepath.Join(dir, "node_modules"), err
}

// PlainNodeModules installs the packages of a list without their native modules.
func PlainNodeModules(ctx context.Context, log io.Writer, list string) (string, error) {
	return NodeModules(ctx, list, func(dir string) error {
		cmd := kafka.Command(ctx, "npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--omit=optional", "--prefer-offline")
		cmd.Dir = dir
		return kafka.Run(cmd, log)
	})
}

// CopyModule downloads path@version and returns a writable copy of it in dir.
func CopyModule(ctx context.Context, module, dir string) (string, error) {
	download := kafka.Command(ctx, "go", "mod", "download", "-json", module)
	download.Dir = dir
	text, err := download.Output()
	if err != nil {
		return "", fmt.Errorf("download %s: %w: %s", module, err, text)
	}
	var info struct{ Dir string }
	if err := json.Unmarshal(text, &info); err != nil {
		return "", err
	}
	src := filepath.Join(dir, "src")
	return src, os.CopyFS(src, os.DirFS(info.Dir))
}

// The Go clients that this module does not depend on.
const (
	SaramaModule  = "github.com/IBM/sarama@v1.62.0"
	KafkaGoModule = "github.com/segmentio/kafka-go@v0.4.51"
)

// BuildInModule compiles the files of a main package inside a copy of a module, and returns the path of the program. So this module
// need not depend on the other one. The program is cached under its name.
func BuildInModule(ctx context.Context, module, name string, files ...[]byte) (string, error) {
	sum := sha256.Sum256(fmt.Append(nil, module, files))
	dir, err := kafka.Installed(fmt.Sprintf("driver-%s-%x", name, sum[:4]), func(dir string) error {
		src, err := CopyModule(ctx, module, dir)
		if err != nil {
			return err
		}
		defer os.RemoveAll(src)
		build := kafka.Command(ctx, "go", "build", "-trimpath", "-o", filepath.Join(dir, name))
		build.Dir = filepath.Join(src, "driver")
		errs := []error{os.Mkdir(build.Dir, 0o755)}
		for i, text := range files {
			errs = append(errs, os.WriteFile(filepath.Join(build.Dir, fmt.Sprint("file", i, ".go")), text, 0o600))
		}
		return errors.Join(append(errs, kafka.Run(build, io.Discard))...)
	})
	return filepath.Join(dir, name), err
}
