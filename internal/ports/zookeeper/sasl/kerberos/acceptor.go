package kerberos

import (
	"bytes"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

const (
	// Context tokens start with the mechanism's OID and a token ID (RFC 4121, section 4.1).
	mechanismOID  = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	requestPrefix = mechanismOID + "\x01\x00"
	replyPrefix   = mechanismOID + "\x02\x00"

	sentByAcceptor  = 1 // RFC 4121, section 4.2.2
	noSecurityLayer = 1 // RFC 4752, section 3.3
)

var aesTypes = []int32{
	etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA1_96,
	etypeID.AES128_CTS_HMAC_SHA256_128, etypeID.AES256_CTS_HMAC_SHA384_192,
}

// Principal is an authenticated client.
type Principal struct {
	Components []string
	Realm      string
	Local      bool // Realm is also the service's realm
}

// Acceptor authenticates one client.
type Acceptor struct {
	keytab  *Keytab
	replays *ReplayCache

	client   *Principal // nil until the ticket is verified
	key      types.EncryptionKey
	sequence uint32
	offered  bool // the security layer offer has been sent
}

// NewAcceptor returns an acceptor for one login.
func NewAcceptor(keytab *Keytab, replays *ReplayCache) *Acceptor {
	return &Acceptor{keytab: keytab, replays: replays}
}

// Step consumes a client token. It returns either the next challenge or the authenticated client.
func (a *Acceptor) Step(token []byte) (challenge []byte, client *Principal, err error) {
	defer recoverMalformed(&err)
	switch {
	case a.client == nil:
		challenge, err = a.acceptTicket(bytes.Clone(token))
	case !a.offered:
		challenge, err = a.offerLayer()
	default:
		if err = a.verifyLayer(token); err == nil {
			client = a.client
		}
	}
	return challenge, client, err
}

func (a *Acceptor) acceptTicket(token []byte) ([]byte, error) {
	var outer asn1.RawValue
	var request messages.APReq
	_, err := asn1.Unmarshal(token, &outer)
	body, ok := bytes.CutPrefix(outer.Bytes, []byte(requestPrefix))
	if err != nil || !ok || request.Unmarshal(body) != nil {
		return nil, errMalformed
	}
	keys := a.keytab.open(&request.Ticket)
	// Ignore the client addresses in the ticket, as Java does, because behind NAT they differ from
	// the address that the client connects from. To pass the library's check, give it one of the
	// ticket's own addresses.
	var from types.HostAddress
	if listed := request.Ticket.DecryptedEncPart.CAddr; len(listed) > 0 {
		from = listed[0]
	}
	if ok, err := request.Verify(keys, clockSkewMax, from, nil); !ok || err != nil {
		return nil, fmt.Errorf("invalid Kerberos ticket: %.512q", fmt.Sprint(err))
	}
	ticket, authenticator := &request.Ticket.DecryptedEncPart, &request.Authenticator
	a.key, a.sequence = ticket.Key, uint32(authenticator.SeqNumber)
	if len(authenticator.SubKey.KeyValue) > 0 {
		a.key = authenticator.SubKey
	}
	switch {
	case !slices.Contains(aesTypes, a.key.KeyType):
		return nil, fmt.Errorf("unsupported Kerberos encryption type %d; enable AES", a.key.KeyType)
	case ticket.CName.PrincipalNameString() == "WELLKNOWN/ANONYMOUS":
		return nil, errors.New("anonymous Kerberos tickets are not accepted")
	}
	if err := a.replays.add(request.EncryptedAuthenticator.Cipher, time.Now()); err != nil {
		return nil, err
	}
	// Take the client's realm from the ticket, which the KDC vouches for. The client can put any
	// realm in the authenticator.
	a.client = &Principal{ticket.CName.NameString, ticket.CRealm, ticket.CRealm == request.Ticket.Realm}
	if types.IsFlagSet(&request.APOptions, flags.APOptionMutualRequired) {
		return a.mutualReply(authenticator, ticket.Key)
	}
	return a.offerLayer()
}

// mutualReply encodes the AP-REP message by which the server authenticates itself to the client.
// gokrb5 can decode that message, but not encode it.
func (a *Acceptor) mutualReply(authenticator *types.Authenticator, sessionKey types.EncryptionKey) ([]byte, error) {
	part, err := marshalApplication(asnAppTag.EncAPRepPart, messages.EncAPRepPart{
		CTime: authenticator.CTime, Cusec: authenticator.Cusec, SequenceNumber: int64(a.sequence),
	})
	if err != nil {
		return nil, err
	}
	encrypted, err := crypto.GetEncryptedData(part, sessionKey, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, err
	}
	reply, err := marshalApplication(asnAppTag.APREP, messages.APRep{
		PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: encrypted,
	})
	if err != nil {
		return nil, err
	}
	return contextToken(replyPrefix, reply)
}

func marshalApplication(tag int, value any) ([]byte, error) {
	return asn1.MarshalWithParams(value, fmt.Sprintf("application,explicit,tag:%d", tag))
}

func contextToken(prefix string, message []byte) ([]byte, error) {
	return asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: append([]byte(prefix), message...)})
}

func (a *Acceptor) offerLayer() ([]byte, error) {
	offer := gssapi.WrapToken{Flags: sentByAcceptor, SndSeqNum: uint64(a.sequence), Payload: []byte{noSecurityLayer, 0, 0, 0}}
	if err := offer.SetCheckSum(a.key, keyusage.GSSAPI_ACCEPTOR_SEAL); err != nil {
		return nil, err
	}
	offer.EC, a.offered = uint16(len(offer.CheckSum)), true
	return offer.Marshal()
}

func (a *Acceptor) verifyLayer(token []byte) error {
	if len(token) <= gssapi.HdrLen {
		return errMalformed
	}
	// Undo the right rotation (RFC 4121, section 4.2.5), which gokrb5 ignores.
	header, body := token[:gssapi.HdrLen], token[gssapi.HdrLen:]
	rotation := int(binary.BigEndian.Uint16(header[6:])) % len(body)
	var choice gssapi.WrapToken
	if choice.Unmarshal(slices.Concat(header, body[rotation:], body[:rotation]), false) != nil {
		return errMalformed
	}
	if ok, _ := choice.Verify(a.key, keyusage.GSSAPI_INITIATOR_SEAL); !ok {
		// Discard the library's error, which reveals the checksum.
		return errors.New("wrong checksum in the final Kerberos token")
	}
	if len(choice.Payload) < 4 || choice.Payload[0] != noSecurityLayer {
		return errors.New("SASL security layers are not supported; use TLS")
	}
	return nil
}
