package demo

import (
	"context"
)

// sampleCall is a call that a sample user or role makes.
type sampleCall struct {
	alias string
	keyCall
	times  int
	denied bool
}

var (
	message       = []byte("sample")
	cardDataKey   = keyCall{"GenerateDataKey", object{"KeySpec": "AES_256", "EncryptionContext": object{"app": "payments"}}}
	plainDataKey  = keyCall{"GenerateDataKey", object{"KeySpec": "AES_256"}}
	developerWork = []sampleCall{
		{alias: "payments", keyCall: keyCall{"DescribeKey", nil}, times: 2},
		{alias: "payments", keyCall: cardDataKey, times: 1, denied: true},
		{alias: "sessions", keyCall: keyCall{"Encrypt", object{"Plaintext": message}}, times: 1, denied: true},
	}
)

// roleWork lists the calls of the applications.
var roleWork = []struct {
	role  string
	calls []sampleCall
}{
	{"payments-app", []sampleCall{
		{alias: "payments", keyCall: cardDataKey, times: 24},
		{alias: "payments", keyCall: plainDataKey, times: 2, denied: true}, // it lacks the encryption context
		{alias: "sessions", keyCall: keyCall{"Encrypt", object{"Plaintext": message}}, times: 9},
		{alias: "webhooks", keyCall: keyCall{"GenerateMac", object{"Message": message, "MacAlgorithm": "HMAC_SHA_256"}}, times: 6},
	}},
	{"backup-job", []sampleCall{{alias: "orders-database", keyCall: plainDataKey, times: 5}}},
	{"reports-app", []sampleCall{
		{alias: "orders-database", keyCall: keyCall{"DescribeKey", nil}, times: 1},
		{alias: "payments", keyCall: cardDataKey, times: 1, denied: true},
	}},
	{"release-pipeline", []sampleCall{
		{alias: "release-signing", keyCall: keyCall{"Sign", object{"Message": message, "SigningAlgorithm": "ECDSA_SHA_256"}}, times: 3},
		{alias: "firmware-signing", keyCall: keyCall{"GetPublicKey", nil}, times: 1, denied: true}, // another team's key
	}},
}

// makeCalls leaves allowed and denied calls in the audit log.
func (f *filler) makeCalls(ctx context.Context) error {
	if f.found {
		return nil
	}
	err := f.asUser(ctx, "developer", func(c client) error { return c.makeCalls(ctx, developerWork) })
	if err != nil {
		return err
	}
	return f.asUser(ctx, "administrator", func(c client) error { return f.makeRoleCalls(ctx, c) })
}

func (f *filler) makeRoleCalls(ctx context.Context, administrator client) error {
	for _, work := range roleWork {
		c, err := administrator.assume(ctx, f.arn("role/"+work.role))
		if err == nil {
			err = c.makeCalls(ctx, work.calls)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c client) makeCalls(ctx context.Context, calls []sampleCall) error {
	for _, call := range calls {
		for range call.times {
			if err := c.makeCall(ctx, call); err != nil {
				return err
			}
		}
	}
	return nil
}

// makeCall makes a call, and decrypts the ciphertext that it returns, if any.
func (c client) makeCall(ctx context.Context, call sampleCall) error {
	var out struct{ CiphertextBlob []byte }
	err := c.callKey(ctx, "alias/"+call.alias, call.keyCall, &out)
	if call.denied && refusedWith(err, "AccessDenied") {
		return nil
	}
	if err != nil || out.CiphertextBlob == nil {
		return err
	}
	in := object{"CiphertextBlob": out.CiphertextBlob, "EncryptionContext": call.in["EncryptionContext"]}
	return c.Call(ctx, "kms:Decrypt", in, nil)
}
