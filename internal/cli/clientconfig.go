package cli

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/security/auth/clientconfig"
)

// readClientConfig turns the file of --command-config into options of a client. Only security.protocol, sasl.* and ssl.*
// count: keys of producers and consumers mean nothing to these commands.
func readClientConfig(path string) ([]kgo.Opt, error) {
	properties, err := config.ReadClientProperties(path)
	if err != nil {
		return nil, usagef("--command-config: %v", err)
	}
	opts, err := clientconfig.Options(properties, nil)
	if err != nil {
		return nil, usagef("--command-config %s: %v", path, err)
	}
	return opts, nil
}
