package kerberos

import (
	"bytes"
	"errors"
	"slices"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// Name is the name of the mechanism.
const Name = "GSSAPI"

const (
	// A context token begins with the OID 1.2.840.113554.1.2.2 and a token id (RFC 4121, section 4.1).
	mechanismOID  = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	requestPrefix = mechanismOID + "\x01\x00"
	replyPrefix   = mechanismOID + "\x02\x00"

	// noSecurityLayer is the offer and the choice: the bit for "no layer", and a buffer size of 0 (RFC 4752, section 3.3).
	noSecurityLayer = "\x01\x00\x00\x00"
)

func contextToken(prefix string, message []byte) []byte {
	return asn1tools.AddASNAppTag(append([]byte(prefix), message...), 0)
}

func parseRequest(token []byte) (*messages.APReq, error) {
	var outer asn1.RawValue
	_, err := asn1.Unmarshal(token, &outer)
	message, ok := bytes.CutPrefix(outer.Bytes, []byte(requestPrefix))
	req := &messages.APReq{}
	if err != nil || !ok || req.Unmarshal(message) != nil {
		return nil, errors.New("the first GSSAPI token is not a Kerberos AP-REQ")
	}
	return req, nil
}

// replyTo returns the AP-REP for a verified request. The library reads this message and cannot write it.
func replyTo(req *messages.APReq) ([]byte, error) {
	a := &req.Authenticator
	part, err := asn1.Marshal(messages.EncAPRepPart{CTime: a.CTime, Cusec: a.Cusec, SequenceNumber: a.SeqNumber})
	if err != nil {
		return nil, err
	}
	sealed, err := crypto.GetEncryptedData(asn1tools.AddASNAppTag(part, asnAppTag.EncAPRepPart), req.Ticket.DecryptedEncPart.Key, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, err
	}
	reply, err := asn1.Marshal(messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: sealed})
	return contextToken(replyPrefix, asn1tools.AddASNAppTag(reply, asnAppTag.APREP)), err
}

// sender is the side that a wrap token comes from.
type sender struct {
	flags byte
	usage uint32
}

var (
	initiator = sender{0, keyusage.GSSAPI_INITIATOR_SEAL}
	acceptor  = sender{1, keyusage.GSSAPI_ACCEPTOR_SEAL}
)

// securityContext signs and verifies the one wrap token that each side sends.
type securityContext struct {
	key      types.EncryptionKey
	sequence uint32
}

func (c securityContext) wrap(from sender) ([]byte, error) {
	t := gssapi.WrapToken{Flags: from.flags, SndSeqNum: uint64(c.sequence), Payload: []byte(noSecurityLayer)}
	if err := t.SetCheckSum(c.key, from.usage); err != nil {
		return nil, err
	}
	t.EC = uint16(len(t.CheckSum))
	return t.Marshal()
}

// unwrap verifies that a token allows going on without a security layer.
func (c securityContext) unwrap(from sender, token []byte) error {
	var t gssapi.WrapToken
	if t.Unmarshal(token, from == acceptor) != nil || len(t.Payload) < len(noSecurityLayer) {
		return errors.New("the GSSAPI wrap token is malformed")
	}
	// Windows rotates the checksum to the front (RFC 4121, section 4.2.5), which the library does not undo.
	body := token[gssapi.HdrLen:]
	rotation := int(t.RRC) % len(body)
	body = slices.Concat(body[rotation:], body[:rotation])
	t.Payload, t.CheckSum = body[:len(t.Payload)], body[len(t.Payload):]
	if ok, _ := t.Verify(c.key, from.usage); !ok { // the error would reveal the right checksum
		return errors.New("the GSSAPI wrap token has a wrong checksum")
	}
	if t.Payload[0]&noSecurityLayer[0] == 0 {
		return errors.New("the peer demands a GSSAPI security layer: turn that off there, and use SASL_SSL for encryption")
	}
	return nil
}
