package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

var (
	pemBlock = regexp.MustCompile(`(?s)-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END [A-Z0-9 ]+-----`)
	// pemEncryption is the header of a key in OpenSSL's traditional encrypted form.
	pemEncryption = regexp.MustCompile(`^\s*Proc-Type:\s*4,ENCRYPTED\s*DEK-Info:\s*(\S+)`)
	// pemNoise drops the zero bytes of UTF-16 text, and line ends that an environment variable spells out.
	pemNoise = strings.NewReplacer("\x00", "", `\n`, " ", `\r`, " ")
)

// pemBlocks returns the blocks whose type ends with suffix. Unlike encoding/pem it ignores line structure, because PEM text
// in a properties file has blanks where its line ends were.
func pemBlocks(data []byte, suffix string) ([]*pem.Block, error) {
	text := pemNoise.Replace(string(data))
	matches := pemBlock.FindAllStringSubmatch(text, -1)
	switch {
	case strings.TrimSpace(text) == "":
		return nil, errEmpty
	case strings.Count(text, "-----BEGIN ") > len(matches):
		return nil, errors.New("it is cut short: a -----BEGIN line has no -----END line")
	case len(matches) == 0:
		return nil, errFormat
	}
	var blocks []*pem.Block
	for _, m := range matches {
		block, body := &pem.Block{Type: m[1]}, m[2]
		if !strings.HasSuffix(block.Type, suffix) {
			continue
		}
		if h := pemEncryption.FindStringSubmatch(body); h != nil {
			block.Headers, body = map[string]string{"DEK-Info": h[1]}, body[len(h[0]):]
		}
		var err error
		if block.Bytes, err = base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), "")); err != nil {
			return nil, fmt.Errorf("its %s block is damaged: %w", block.Type, err)
		}
		blocks = append(blocks, block)
	}
	return blocks, nil
}

func pemCertificates(data []byte) ([][]byte, error) {
	blocks, err := pemBlocks(data, "CERTIFICATE")
	var ders [][]byte
	for _, b := range blocks {
		ders = append(ders, b.Bytes)
	}
	return ders, err
}

func pemKeys(data []byte, password string) ([]tls.Certificate, error) {
	certs, err := pemCertificates(data)
	if err != nil {
		return nil, err
	}
	blocks, err := pemBlocks(data, "PRIVATE KEY")
	if err != nil {
		return nil, err
	}
	keys := make([]tls.Certificate, len(blocks))
	for i, b := range blocks {
		der, err := decryptPEMKey(b, password)
		if err != nil {
			return nil, err
		}
		if keys[i], err = assembleDER(der, certs); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// decryptPEMKey returns the key in a block, which may or may not be encrypted.
func decryptPEMKey(b *pem.Block, password string) (der []byte, err error) {
	switch {
	case b.Type == "ENCRYPTED PRIVATE KEY":
		der, err = decryptPKCS8(b.Bytes, password)
	case b.Headers != nil:
		der, err = x509.DecryptPEMBlock(b, []byte(password)) //nolint:staticcheck // the format is weak, but users have such files
	default:
		return b.Bytes, nil
	}
	if err != nil && !errors.Is(err, x509.IncorrectPasswordError) {
		return nil, fmt.Errorf("its private key cannot be decrypted (%w): convert it with openssl pkcs8 -topk8 -v2 aes256", err)
	}
	// One wrong password in 256 yields valid padding, so the result is checked too.
	if rest, err := asn1.Unmarshal(der, new([]asn1.RawValue)); err != nil || len(rest) > 0 {
		return nil, ErrKeyPassword
	}
	return der, nil
}
