package keystore

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"slices"
	"unicode/utf16"
)

// Two schemes of password-based encryption are in use. OpenSSL 3 writes PBES2 (RFC 8018). Kafka on Java 17 cannot read that,
// so its users' keys have SHA-1 with Triple DES (RFC 7292).
const (
	oidPBES2         = "1.2.840.113549.1.5.13"
	oidPBKDF2        = "1.2.840.113549.1.5.12"
	oidSHA1TripleDES = "1.2.840.113549.1.12.1.3"
	// oidMD5DES was the default of OpenSSL 1.0, and Java still reads it.
	oidMD5DES = "1.2.840.113549.1.5.3"

	// maxIterations is Java's limit. It keeps a damaged count from occupying a processor for hours.
	maxIterations = 5_000_000
	tripleDESKey  = 24 // bytes
)

var pbes2Hashes = map[string]func() hash.Hash{
	"": sha1.New, "1.2.840.113549.2.7": sha1.New, "1.2.840.113549.2.8": sha256.New224, "1.2.840.113549.2.9": sha256.New,
	"1.2.840.113549.2.10": sha512.New384, "1.2.840.113549.2.11": sha512.New,
}

var pbes2Ciphers = map[string]struct {
	create   func(key []byte) (cipher.Block, error)
	keyBytes int
}{
	"2.16.840.1.101.3.4.1.2":  {aes.NewCipher, 16},
	"2.16.840.1.101.3.4.1.22": {aes.NewCipher, 24},
	"2.16.840.1.101.3.4.1.42": {aes.NewCipher, 32},
	"1.2.840.113549.3.7":      {des.NewTripleDESCipher, tripleDESKey},
}

var errStructure = errors.New("the ASN.1 structure is damaged")

// unmarshal hides the errors of encoding/asn1, which describe Go types and help no user.
func unmarshal(der []byte, into any) error {
	if _, err := asn1.Unmarshal(der, into); err != nil {
		return errStructure
	}
	return nil
}

func unsupported(a pkix.AlgorithmIdentifier) error {
	return fmt.Errorf("algorithm %s is not supported", a.Algorithm)
}

// decryptPKCS8 opens an EncryptedPrivateKeyInfo.
func decryptPKCS8(der []byte, password string) ([]byte, error) {
	var info struct {
		Algorithm pkix.AlgorithmIdentifier
		Bytes     []byte
	}
	if err := unmarshal(der, &info); err != nil {
		return nil, err
	}
	key, err := decrypt(info.Algorithm, info.Bytes, password)
	if err == nil && unmarshal(key, &struct{ Version int }{}) != nil { // One wrong password in 256 gives a valid padding.
		return nil, x509.IncorrectPasswordError
	}
	return key, err
}

// decrypt returns x509.IncorrectPasswordError if the padding is wrong.
func decrypt(scheme pkix.AlgorithmIdentifier, data []byte, password string) ([]byte, error) {
	derive := pbes2Cipher
	switch scheme.Algorithm.String() {
	case oidPBES2:
	case oidSHA1TripleDES:
		derive = tripleDESCipher
	case oidMD5DES:
		derive = md5DESCipher
	default:
		return nil, unsupported(scheme)
	}
	block, iv, err := derive(scheme.Parameters.FullBytes, password)
	if err != nil {
		return nil, err
	}
	if len(iv) != block.BlockSize() || len(data) == 0 || len(data)%len(iv) != 0 {
		return nil, errStructure
	}
	plain := make([]byte, len(data))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, data)
	pad := plain[len(plain)-1]
	plain, ok := bytes.CutSuffix(plain, bytes.Repeat([]byte{pad}, int(pad)))
	if !ok || pad == 0 {
		return nil, x509.IncorrectPasswordError
	}
	return plain, nil
}

// derivation holds the parameters of both key derivations. Only PBKDF2 has the optional ones.
type derivation struct {
	Salt       []byte
	Iterations int
	KeyLength  int                      `asn1:"optional"`
	Hash       pkix.AlgorithmIdentifier `asn1:"optional"`
}

func parseDerivation(der []byte) (d derivation, err error) {
	if err = unmarshal(der, &d); err == nil && (d.Iterations < 1 || d.Iterations > maxIterations) {
		err = fmt.Errorf("%d iterations, want 1 to %d", d.Iterations, maxIterations)
	}
	return d, err
}

func pbes2Cipher(parameters []byte, password string) (block cipher.Block, iv []byte, err error) {
	var p struct{ Derivation, Cipher pkix.AlgorithmIdentifier }
	if err := unmarshal(parameters, &p); err != nil {
		return nil, nil, err
	}
	if p.Derivation.Algorithm.String() != oidPBKDF2 {
		return nil, nil, unsupported(p.Derivation)
	}
	d, err := parseDerivation(p.Derivation.Parameters.FullBytes)
	if err != nil {
		return nil, nil, err
	}
	newHash, ok := pbes2Hashes[d.Hash.Algorithm.String()]
	if !ok {
		return nil, nil, unsupported(d.Hash)
	}
	c, ok := pbes2Ciphers[p.Cipher.Algorithm.String()]
	if !ok {
		return nil, nil, unsupported(p.Cipher)
	}
	key, err := pbkdf2.Key(newHash, password, d.Salt, d.Iterations, c.keyBytes)
	if err != nil {
		return nil, nil, err
	}
	block, err = c.create(key)
	return block, p.Cipher.Parameters.Bytes, err
}

func tripleDESCipher(parameters []byte, password string) (block cipher.Block, iv []byte, err error) {
	const forKey, forIV = 1, 2
	d, err := parseDerivation(parameters)
	if err != nil {
		return nil, nil, err
	}
	block, err = des.NewTripleDESCipher(d.pkcs12Bytes(sha1.New, password, forKey, tripleDESKey))
	return block, d.pkcs12Bytes(sha1.New, password, forIV, des.BlockSize), err
}

func md5DESCipher(parameters []byte, password string) (block cipher.Block, iv []byte, err error) {
	d, err := parseDerivation(parameters)
	if err != nil {
		return nil, nil, err
	}
	sum := md5.Sum(append([]byte(password), d.Salt...))
	for range d.Iterations - 1 {
		sum = md5.Sum(sum[:])
	}
	block, err = des.NewCipher(sum[:des.BlockSize])
	return block, sum[des.BlockSize:], err
}

// pkcs12Bytes derives n bytes as RFC 7292, appendix B.2, prescribes.
func (d *derivation) pkcs12Bytes(newHash func() hash.Hash, password string, purpose byte, n int) []byte {
	var secret, out []byte
	for _, unit := range utf16.Encode([]rune(password + "\x00")) {
		secret = binary.BigEndian.AppendUint16(secret, unit)
	}
	h := newHash()
	size := h.BlockSize()
	input := slices.Concat(fillBlocks([]byte{purpose}, size), fillBlocks(d.Salt, size), fillBlocks(secret, size))
	for len(out) < n {
		sum := slices.Clone(input)
		for range d.Iterations {
			h.Reset()
			h.Write(sum)
			sum = h.Sum(sum[:0])
		}
		out = append(out, sum...)
		addend := fillBlocks(sum, size)
		for block := range slices.Chunk(input[size:], size) { // block += addend + 1, big-endian
			for i, carry := len(block)-1, 1; i >= 0; i-- {
				carry += int(block[i]) + int(addend[i])
				block[i], carry = byte(carry), carry>>8
			}
		}
	}
	return out[:n]
}

// fillBlocks repeats b until it fills whole blocks.
func fillBlocks(b []byte, size int) []byte {
	out := make([]byte, (len(b)+size-1)/size*size)
	for i := range out {
		out[i] = b[i%len(b)]
	}
	return out
}
