package login

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"testing"
)

func TestSubjectIDsMatchJavaAndEarlierReleases(t *testing.T) {
	subject := pkix.RDNSequence{
		{{Type: asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 25}, Value: "org"}},
		{{Type: asn1.ObjectIdentifier{2, 5, 4, 5}, Value: "7"}},
		{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: " a,b=é"}},
	}
	der, err := asn1.Marshal(subject)
	if err != nil {
		t.Fatal(err)
	}
	ids := subjectIDs(&x509.Certificate{RawSubject: der})
	if len(ids) != 2 || ids[0].Name != `CN=\ a\,b\=é,2.5.4.5=#130137,DC=org` || ids[1].Name != subject.String() {
		t.Errorf("got %v", ids)
	}
}
