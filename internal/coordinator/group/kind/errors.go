package kind

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Refuse returns an error with a code and a message for the client.
func Refuse(code *kerr.Error, format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), code)
}
