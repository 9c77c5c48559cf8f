package commandtest

import (
	"crypto/x509"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestIssuerCAReplacesOnlyASingleThumbprint(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	_, _ = x509.SystemCertPool() // on a busy machine, loading it could use up the node's timeout for the provider
	s := &signOnSite{faultSite: newFaultSite(newMachine(t)), first: fakeissuer.New(t)}
	s.restartWith("--oidc-networks 127.0.0.1/32")
	s.write("ca", string(s.first.CA()))
	provider := " OpenIDConnectProviderArn=arn:aws:iam::$OWNER:oidc-provider/" + s.first.Name
	thumbprintsIn := func(text string) []string { return regexp.MustCompile(`\b[0-9a-fA-F]{40}\b`).FindAllString(text, -1) }
	stored := func() string { return strings.Join(thumbprintsIn(s.do("iam:GetOpenIDConnectProvider"+provider)), " ") }
	store := func(thumbprints ...string) {
		line := "iam:UpdateOpenIDConnectProviderThumbprint" + provider
		for i, thumbprint := range thumbprints {
			line += fmt.Sprintf(" ThumbprintList.member.%d=%s", i+1, thumbprint)
		}
		s.do(line)
	}
	create := "app create job --read-secrets job/ --subject ada --audience kmsd --issuer " + s.first.URL
	s.do(create + " --issuer-ca $DIR/ca")
	current, expired, byHand := stored(), strings.Repeat("a", 40), strings.Repeat("b", 40)

	for _, line := range []string{create, create + " --exact", "app update job", "sso setup --yes --client kmsd --issuer " + s.first.URL} {
		line += " --issuer-ca $DIR/ca"
		store(expired)
		s.do(line)
		if got := stored(); got != current {
			t.Errorf("%s has stored %s after a renewal, want %s", line, got, current)
		}

		store(expired, byHand)
		output, succeeded := s.command(commandRow{line: line}, s.proxyURL)
		if succeeded || stored() != expired+" "+byHand {
			t.Fatalf("%s has succeeded or changed the thumbprints: %s", line, output)
		}
		_, advised, _ := strings.Cut(output, "--thumbprint-list")
		store(thumbprintsIn(advised)...)
		s.do(line)
		s.wantTexts(stored(), current, byHand)
	}
}
