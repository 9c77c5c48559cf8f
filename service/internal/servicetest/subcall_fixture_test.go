package servicetest_test

import (
	"context"
	"encoding/json"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
	wire "github.com/kmsd/kmsd/wire/kms"
)

// sealer is a Solo with three made-up operations of the service ssm, which only make subcalls: Seal
// is a write that encrypts, Open decrypts, and Relay, of secretsmanager, calls Open.
type sealer struct {
	*testkit.Solo
	t *testing.T
}

type sealRequest struct {
	Key     string
	Regions []string
	Blob    []byte
	// Ignore makes the handler succeed although KMS refuses.
	Ignore bool
}

func (in *sealRequest) Decode(body []byte) error { return json.Unmarshal(body, in) }

const sealedValue = "a value of the tests"

var sealContext = map[string]string{"PARAMETER_ARN": "arn:aws:ssm:us-east-1:111122223333:parameter/p"}

func sealValue(ctx context.Context, r *service.Request, in *sealRequest) (fsm.Args, *wire.EncryptResponse, error) {
	out := &wire.EncryptResponse{}
	for _, region := range append(in.Regions, r.Region) {
		sealed, err := r.KMS(testkit.Account, region).Encrypt(ctx, in.Key, sealContext, []byte(sealedValue))
		if err != nil && !in.Ignore {
			return nil, nil, err
		}
		out.CiphertextBlob, out.KeyId = sealed.Blob, &sealed.KeyARN
	}
	return fsm.PruneAudit{}, out, nil
}

func openValue(ctx context.Context, r *service.Request, in *sealRequest) (*wire.DecryptResponse, error) {
	plaintext, err := r.KMS(testkit.Account, r.Region).Decrypt(ctx, sealContext, in.Blob)
	return &wire.DecryptResponse{Plaintext: plaintext}, err
}

func relayOpen(ctx context.Context, r *service.Request, in *sealRequest) (*wire.DecryptResponse, error) {
	return service.Invoke[wire.DecryptResponse](ctx, r, service.Subcall{Service: "ssm", Operation: "Open"}, in)
}

func withSealer(c *service.Config) {
	traits := func(serviceName, name string) service.Traits {
		return service.Traits{Service: serviceName, Name: name, Identity: serviceName + ":" + name, Since: fsm.VersionSecretStorage}
	}
	c.Operations = append(c.Operations,
		service.Op[sealRequest, wire.EncryptResponse]{Traits: traits("ssm", "Seal"), Write: sealValue}.Operation(),
		service.Op[sealRequest, wire.DecryptResponse]{Traits: traits("ssm", "Open"), Read: openValue}.Operation(),
		service.Op[sealRequest, wire.DecryptResponse]{Traits: traits("secretsmanager", "Relay"), Read: relayOpen}.Operation(),
	)
}

func newSealer(t *testing.T, s *testkit.Solo) *sealer {
	s.Service = s.NewServiceWith(withSealer)
	return &sealer{s, t}
}

func (s *sealer) call(who testkit.Caller, serviceName, op string, in sealRequest) testkit.Answer {
	s.t.Helper()
	return s.Raw(s.t, who, serviceName, op, string(must[[]byte](s.t)(json.Marshal(in))))
}

// seal returns the ciphertext and its key's ARN.
func (s *sealer) seal(who testkit.Caller, key string) ([]byte, string) {
	s.t.Helper()
	a := s.call(who, "ssm", "Seal", sealRequest{Key: key})
	var out struct {
		CiphertextBlob []byte
		KeyId          string
	}
	if err := json.Unmarshal(a.Raw, &out); err != nil {
		s.t.Fatalf("Seal: %v, %v", a.Refusal, a.Err)
	}
	return out.CiphertextBlob, out.KeyId
}

// wantOpen checks the error code of Open, and the plaintext if there is none.
func (s *sealer) wantOpen(who testkit.Caller, blob []byte, code string) {
	s.t.Helper()
	a := s.call(who, "ssm", "Open", sealRequest{Blob: blob})
	wantCode(s.t, a, code)
	var out struct{ Plaintext []byte }
	if code == "" && (json.Unmarshal(a.Raw, &out) != nil || string(out.Plaintext) != sealedValue) {
		s.t.Errorf("Open returned %s", a.Raw)
	}
}

// decrypt calls KMS directly.
func (s *sealer) decrypt(who testkit.Caller, blob []byte) testkit.Answer {
	s.t.Helper()
	return s.Call(s.t, who, "Decrypt", testkit.JSON{"CiphertextBlob": blob, "EncryptionContext": sealContext})
}

// recorded returns the audit records of an operation.
func (s *sealer) recorded(operation string) []testkit.JSON {
	return slices.DeleteFunc(s.Records(s.t), func(r testkit.JSON) bool { return r["eventName"] != operation })
}

// user returns a user of Account who may call the made-up operations, and has the further statements.
func (s *sealer) user(name string, statements ...string) testkit.Caller {
	statements = append(statements, `{"Effect":"Allow","Action":["ssm:*","secretsmanager:*"],"Resource":"*"}`)
	who, _ := s.NewUser(s.t, testkit.Account, name, widgetPolicy(statements...))
	return who
}

// keyAllowing returns a key of Account with the default policy and the further statements.
func (s *sealer) keyAllowing(statements ...string) string {
	statements = append(statements, `{"Effect":"Allow","Principal":{"AWS":"`+testkit.Account+`"},"Action":"kms:*","Resource":"*"}`)
	made := s.Must(s.t, "CreateKey", testkit.JSON{"Policy": widgetPolicy(statements...)})
	return made["KeyMetadata"].(testkit.JSON)["Arn"].(string)
}

// kmsIf is an identity policy's statement that allows KMS under a condition.
func kmsIf(condition string) string {
	return `{"Effect":"Allow","Action":"kms:*","Resource":"*","Condition":` + condition + `}`
}
