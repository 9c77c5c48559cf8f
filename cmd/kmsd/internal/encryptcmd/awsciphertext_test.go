package encryptcmd_test

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/esdk"
	"github.com/kmsd/kmsd/test/kit/fakekms"
)

// awsCiphertexts are from AWS's documentation.
var awsCiphertexts = []string{
	// AWS KMS Developer Guide: "How AWS Systems Manager Parameter Store uses AWS KMS"
	"AQECAHgnOkMROh5LaLXkA4j0+vYi6tmM17Lg/9E464VRo68cvwAAAG8wbQYJKoZIhvcNAQcGoGAwXgIBADBZBgkqhkiG9w0BBwEwHgYJYZZIAWUDBAEuMBEEDImY" +
		"Ow44gna0Jm00hAIBEIAsjgr7mum1EnnXzE3xM8bGle0oKYcfVCHtBkfjIeZGTgL6Hg0fSDnpMHdcSXY=",
	// AWS CLI Command Reference: "kms generate-data-key"
	"AQEDAHjRYf5WytIc0C857tFSnBaPn2F8DgfmThbJlGfR8P3WlwAAAH4wfAYJKoZIhvcNAQcGoG8wbQIBADBoBgkqhkiG9w0BBwEwHgYJYIZIAWUDBAEuMBEEDEFo" +
		"gLqPWZconQhwHAIBEIA7d9AC7GeJJM34njQvg4Wf1d5sw0NIo1MrBqZa+YdhV8MrkBQPeac0ReRVNDt9qleAt+SHgIRF8P0H+7U=",
	// AWS CLI Command Reference: "iot confirm-topic-rule-destination", the data key within the token
	"AQIBAHhwz48UWTGWE1ua0P8U1hj27nsFzEaAdf6Hs2K/7wBheAF62zwMuk/A4dPiC6eyPGuMAAAAfjB8BgkqhkiG9w0BBwagbzBtAgEAMGgGCSqGSIb3DQEHATAe" +
		"BglghkgBZQMEAS4wEQQM9vtRMpf9D3CiZ8sMAgEQgDuFd0Txy+aywpPqg8YEsa1lD4B40aJ2s1wEHKMybiF1RoOZzYisI0IvslzQY5UmCkqq3tV+3f7+nKfosg==",
	// AWS CLI Command Reference: "kms generate-data-key-pair", which prints only the beginning
	"AQIDAHi6LtupRpdKl2aJTzkK6FbhOtQkMlQJJH3PdtHvS/y+hAFFxmiD134doUDzMGmfCEtcAAAHaTCCB2UGCSqGSIb3DQEHBqCC",
}

const (
	awsHint = "a ciphertext of AWS KMS"
	kmsdURL = "http://127.0.0.1:0"
	awsURL  = "https://kms.us-east-1.amazonaws.com"
)

// fixedAnswer is an HTTP client without a network. It refuses every call with its code, or decrypts if it has none.
type fixedAnswer struct{ code string }

func (a fixedAnswer) Do(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/x-amz-json-1.1")
	w.Header().Set("X-Amzn-Requestid", "1")
	if a.code != "" {
		w.WriteHeader(http.StatusBadRequest)
	}
	fmt.Fprintf(w, `{"__type":%q,"Plaintext":"aGVsbG8="}`, a.code)
	return w.Result(), nil
}

// outputWith returns all that a command prints if the endpoint gives a fixedAnswer.
func (f *fileFixture) outputWith(endpoint, code, stdin, line string) string {
	f.endpoint = endpoint
	f.httpClient = fixedAnswer{code}
	var out strings.Builder
	p := cli.Process{Stdin: strings.NewReader(stdin), Stdout: &out, Stderr: &out}
	_ = f.runIn(f.t.Context(), p, strings.Fields(line)...) // it prints the error
	return out.String()
}

func (f *fileFixture) wantHint(want bool, output string) {
	f.t.Helper()
	if strings.Contains(output, awsHint) != want {
		f.t.Errorf("got %q, want the hint: %t", output, want)
	}
}

func (f *fileFixture) decode(text string) []byte {
	blob, err := base64.StdEncoding.DecodeString(text)
	f.must(err)
	return blob
}

func TestCiphertextsOfAWSAreRecognized(t *testing.T) {
	f := newFileFixture(t)
	for _, text := range awsCiphertexts {
		blob := f.decode(text)
		for _, form := range []string{string(blob), text + "\n", hex.EncodeToString(blob)} {
			f.fail(awsHint, form, "inspect")
			f.fail(awsHint, form, "decrypt")
			f.fail(awsHint, "", "rewrap", "--key", "alias/app", f.write("blob", form))
		}
	}
}

func TestRawNamesAWSOnlyIfAnotherServiceRefuses(t *testing.T) {
	f := newFileFixture(t)
	for _, text := range awsCiphertexts {
		f.want(f.outputWith(awsURL, "", text, "decrypt --raw"), "hello")
		f.want(f.outputWith(kmsdURL, "", text, "decrypt --raw"), "hello") // a proxy for AWS
		for _, code := range []string{"InvalidCiphertextException", "AccessDeniedException", "IncorrectKeyException", "NotFoundException"} {
			for _, line := range []string{"decrypt --raw", "decrypt --raw --key app"} {
				f.wantHint(true, f.outputWith(kmsdURL, code, text, line))
				f.wantHint(false, f.outputWith(awsURL, code, text, line))
			}
		}
	}
}

func TestOtherCiphertextsAreNotCalledAWSs(t *testing.T) {
	f := newFileFixture(t)
	older := f.decode(awsCiphertexts[0])
	// This multi-Region key's ID has both AWS's prefix and its marker.
	ofKmsd := string(older[:5]) + string(older[43:54]) + strings.Repeat("\x00", 127)
	for _, blob := range []string{ofKmsd, string(older[:50]), "\x01"} {
		f.wantHint(false, f.outputWith(kmsdURL, "InvalidCiphertextException", blob, "decrypt --raw"))
		f.wantHint(false, f.outputWith(kmsdURL, "", blob, "inspect"))
	}
}

func TestFilesThatNeedAWSAreRecognized(t *testing.T) {
	f := newFileFixture(t)
	ofAWS := envelope.WrappedKey{Provider: envelope.ProviderKMS, Info: fakekms.ARN("a"), Ciphertext: f.decode(awsCiphertexts[2])}
	ofKmsd := envelope.WrappedKey{Provider: envelope.ProviderKMS, Info: fakekms.ARN("b"), Ciphertext: make([]byte, 143)}
	foreign := envelope.WrappedKey{Provider: "other", Info: "c", Ciphertext: make([]byte, 48)}
	check := func(want bool, keys ...envelope.WrappedKey) {
		t.Helper()
		encrypter, err := esdk.NewEncrypter(esdk.NewHeader(nil, keys...), make([]byte, esdk.KeySize))
		f.must(err)
		var file strings.Builder
		f.must(encrypter.Encrypt(&file, strings.NewReader("x")))
		f.wantHint(want, f.outputWith(kmsdURL, "", file.String(), "inspect"))
		f.wantHint(want, f.outputWith(kmsdURL, "InvalidCiphertextException", file.String(), "decrypt"))
		f.wantHint(false, f.outputWith(awsURL, "InvalidCiphertextException", file.String(), "decrypt"))
	}
	check(true, ofAWS)
	check(true, ofAWS, foreign)
	check(false, ofAWS, ofKmsd)
	check(false, foreign)
}
