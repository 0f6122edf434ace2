package backup

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"errors"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/metadata"
)

var (
	errNotSaved    = errors.New("the backup was written without " + config.BackupSecretKey)
	errOtherSecret = errors.New("this broker does not have the " + config.BackupSecretKey + " with which the backup was written")
)

// Credentials are the SCRAM users of a cluster. A stored credential does not log in, but it lets its reader guess the password offline,
// so the bucket never gets one in clear (backup.BK7).
type Credentials struct {
	Users []string
	// sealed is a nonce and the encrypted batch of the users' records. It is empty if the writer had no secret.
	sealed []byte
}

// encryptsCredentials is false below level 9. The cluster can then go back to a release that restores only the credentials among the
// records, and would leave the others out without a word.
func encryptsCredentials(img *metadata.Image) bool {
	return img.Feature(metadata.FeatureKbrokerVersion) >= metadata.LevelRemovalRequests
}

// lacksCredentials reports whether a backup that is written with a secret leaves some out.
func lacksCredentials(img *metadata.Image, secret string) bool {
	for range img.SCRAMUsers() {
		return secret == "" && encryptsCredentials(img)
	}
	return false
}

// addCredentials saves the users of an image.
func (m *Metadata) addCredentials(img *metadata.Image, secret string) error {
	var users []string
	var records []metadata.Record
	for name, credentials := range img.SCRAMUsers() {
		users = append(users, name)
		for _, u := range credentials {
			records = append(records, &metadata.SCRAMCredentialRecord{User: u})
		}
	}
	if !encryptsCredentials(img) {
		m.Records = append(m.Records, records...)
		return nil
	}
	c := &m.Credentials
	c.Users = users
	if secret == "" || len(records) == 0 {
		return nil
	}
	aead, err := cipherOf(secret)
	if err != nil {
		return err
	}
	// The nonce derives from the content, so that unchanged users give the same bytes and cause no new copy (backup.BK2).
	batch := metadata.AppendBatch(nil, records)
	nonce := mac(mac([]byte(secret), []byte("nonce")), batch)[:aead.NonceSize()]
	c.sealed = append(c.sealed, nonce...)
	c.sealed = aead.Seal(c.sealed, nonce, batch, nil)
	return nil
}

// Decrypt returns the records of the credentials, or why the secret does not give them.
func (c *Credentials) Decrypt(secret string) ([]metadata.Record, error) {
	if len(c.Users) == 0 {
		return nil, nil
	}
	aead, err := cipherOf(secret)
	if err != nil {
		return nil, err
	}
	n := aead.NonceSize()
	if len(c.sealed) < n {
		return nil, errNotSaved
	}
	batch, err := aead.Open(nil, c.sealed[:n], c.sealed[n:], nil)
	if err != nil {
		return nil, errOtherSecret
	}
	return metadata.DecodeBatch(batch)
}

func (c *Credentials) layout(codec *flex.Codec) {
	flex.Array(codec, &c.Users, (*flex.Codec).String)
	codec.Bytes(&c.sealed)
}

func cipherOf(secret string) (cipher.AEAD, error) {
	block, err := aes.NewCipher(mac([]byte(secret), []byte("key")))
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

func mac(key, message []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(message)
	return h.Sum(nil)
}
