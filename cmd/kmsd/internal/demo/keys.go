package demo

import (
	"context"
	"maps"
)

// key is a sample key.
type key struct {
	alias, description string
	team, environment  string      // tags
	create             object      // further parameters of CreateKey
	statements         []statement // of the key policy, besides the one for the account
	then               []keyCall   // made by the root user
}

// keyCall is a KMS call without its KeyId.
type keyCall struct {
	operation string
	in        object
}

func (f *filler) symmetricKeys() []key {
	return []key{{
		alias: "payments", description: "Card data of the payments service", team: "payments", environment: "production",
		statements: []statement{
			allow("PaymentsUsesTheKey", "kms:Encrypt", "kms:Decrypt", "kms:GenerateDataKey").
				to(f.arn("role/payments-app")).when("kms:EncryptionContext:app", "payments"),
			deny("DevelopersReadNoCardData", "kms:Decrypt", "kms:GenerateDataKey").to(f.arn("user/developer")),
		},
		then: []keyCall{{"EnableKeyRotation", nil}, {"RotateKeyOnDemand", nil}},
	}, {
		alias: "orders-database", description: "Tables and backups of the orders database", team: "platform", environment: "production",
		statements: []statement{
			allow("GatewayReadsItsKMIPObjects", "kms:Decrypt").
				to(f.arn("role/"+kmipClient)).when("kms:ViaService", "kmip."+f.root.Region+".amazonaws.com"),
		},
		then: []keyCall{
			{"EnableKeyRotation", object{"RotationPeriodInDays": 90}},
			f.grant("nightly-backup", "backup-job", "GenerateDataKey", "Decrypt"),
			f.grant("monthly-report", "reports-app", "Decrypt", "DescribeKey"),
		},
	}, {
		alias: "sessions", description: "Session cookies, in two Regions", team: "payments", environment: "production",
		create:     object{"MultiRegion": true},
		statements: []statement{allow("PaymentsUsesTheKey", "kms:Encrypt", "kms:Decrypt").to(f.arn("role/payments-app"))},
		then:       []keyCall{{"ReplicateKey", object{"ReplicaRegion": f.otherRegion(), "Description": "Session cookies"}}},
	}, {
		alias: "payments-secrets", description: "Secrets and parameters of the payments service", team: "payments", environment: "production",
		statements: []statement{allow("PaymentsReadsItsSecrets", "kms:Decrypt").to(f.arn("role/payments-app"))},
	}, {
		alias: "legacy-reports", description: "Reports of the old billing system", team: "finance", environment: "production",
		then: []keyCall{{"GenerateDataKey", object{"KeySpec": "AES_256"}}, {"DisableKey", nil}},
	}, {
		alias: "load-test", description: "Data of a finished load test", team: "platform", environment: "staging",
		then: []keyCall{{"ScheduleKeyDeletion", object{"PendingWindowInDays": 14}}},
	}, {
		alias: "archive", description: "Waits for key material from the archive's HSM", team: "finance", environment: "staging",
		create: object{"Origin": "EXTERNAL"},
	}}
}

func (f *filler) otherKeys() []key {
	return []key{{
		alias: "release-signing", description: "Signs container images", team: "platform", environment: "production",
		create: object{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"},
	}, {
		alias: "firmware-signing", description: "Post-quantum signatures of firmware", team: "devices", environment: "staging",
		create: object{"KeySpec": "ML_DSA_65", "KeyUsage": "SIGN_VERIFY"},
	}, {
		alias: "partner-uploads", description: "Partners encrypt files to its public key", team: "finance", environment: "production",
		create: object{"KeySpec": "RSA_2048", "KeyUsage": "ENCRYPT_DECRYPT"},
	}, {
		alias: "webhooks", description: "Authenticates outgoing webhooks", team: "payments", environment: "production",
		create: object{"KeySpec": "HMAC_256", "KeyUsage": "GENERATE_VERIFY_MAC"},
		then:   []keyCall{f.grant("webhook-sender", "payments-app", "GenerateMac", "VerifyMac")},
	}}
}

func (f *filler) grant(name, role string, operations ...string) keyCall {
	return keyCall{"CreateGrant", object{"Name": name, "GranteePrincipal": f.arn("role/" + role), "Operations": operations}}
}

// otherRegion returns the Region of the sample replica.
func (f *filler) otherRegion() string {
	if f.root.Region == "eu-west-1" {
		return "us-east-1"
	}
	return "eu-west-1"
}

func (f *filler) addKeys(ctx context.Context) error {
	for _, k := range append(f.symmetricKeys(), f.otherKeys()...) {
		err := f.root.callKey(ctx, "alias/"+k.alias, keyCall{"DescribeKey", nil}, nil)
		switch {
		case refusedWith(err, "NotFound"):
			err = f.addKey(ctx, k)
		case err == nil, refusedWith(err, "AccessDenied"):
			f.found, err = true, nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *filler) addKey(ctx context.Context, k key) error {
	account := allow("TheAccountsPoliciesApply", "kms:*").to(f.arn("root"))
	in := object{
		"Description": k.description,
		"Policy":      policy(append([]statement{account}, k.statements...)...),
		"Tags":        []object{{"TagKey": "team", "TagValue": k.team}, {"TagKey": "environment", "TagValue": k.environment}},
	}
	maps.Copy(in, k.create)
	var out struct{ KeyMetadata struct{ KeyID string } }
	if err := f.root.Call(ctx, "kms:CreateKey", in, &out); err != nil {
		return err
	}
	id := out.KeyMetadata.KeyID
	err := f.root.Call(ctx, "kms:CreateAlias", object{"AliasName": "alias/" + k.alias, "TargetKeyId": id}, nil)
	for _, call := range k.then {
		if err == nil {
			err = f.root.callKey(ctx, id, call, nil)
		}
	}
	return err
}

// callKey calls KMS on a key. out may be nil.
func (c client) callKey(ctx context.Context, keyID string, call keyCall, out any) error {
	in := object{"KeyId": keyID}
	maps.Copy(in, call.in)
	return c.Call(ctx, "kms:"+call.operation, in, out)
}
