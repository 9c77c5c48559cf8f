package envelope_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/fakekms"
)

const (
	keyID      = "1234abcd-12ab-34cd-56ef-1234567890ab"
	local      = "arn:aws:kms:us-east-1:123456789012:key/" + keyID
	foreign    = "arn:aws:kms:us-east-1:999999999999:key/foreign"
	remote     = "arn:aws:kms:eu-west-1:123456789012:key/remote"
	mrkLocal   = "arn:aws:kms:us-east-1:123456789012:key/mrk-1"
	mrkRemote  = "arn:aws:kms:eu-west-1:123456789012:key/mrk-1"
	mrkThird   = "arn:aws:kms:ap-south-1:123456789012:key/mrk-1"
	mrkForeign = "arn:aws:kms:us-east-1:999999999999:key/mrk-1"
)

type list = []string

func encryptUnder(t *testing.T, kms envelope.KMS, keys ...string) []byte {
	t.Helper()
	e, err := envelope.NewEncrypter(t.Context(), kms, keys, goldenContext)
	must(t, err)
	return encrypt(t, e, 10)
}

func TestPolicySelectsTheCalls(t *testing.T) {
	t.Parallel()
	type policy = envelope.Policy
	for name, c := range map[string]struct {
		keys    list
		policy  policy
		called  string // the key of the only call, if there is one
		refusal string
	}{
		"unrestricted":          {list{foreign, local}, policy{}, foreign, ""},
		"ARN":                   {list{foreign, local}, policy{Keys: list{local}}, local, ""},
		"key ID":                {list{foreign, local}, policy{Keys: list{keyID}}, local, ""},
		"account":               {list{foreign, local}, policy{Accounts: list{fakekms.Account}}, local, ""},
		"key or account":        {list{foreign}, policy{Keys: list{foreign}, Accounts: list{fakekms.Account}}, foreign, ""},
		"other key":             {list{foreign}, policy{Keys: list{local}}, "", "allowed key: the file names " + foreign},
		"other account":         {list{foreign}, policy{Accounts: list{fakekms.Account}}, "", "allowed key"},
		"context":               {list{local}, policy{Context: map[string]string{"app": "billing"}}, local, ""},
		"other context":         {list{local}, policy{Context: map[string]string{"app": "hr"}}, "", `"app" is "billing", not "hr"`},
		"missing context":       {list{local}, policy{Context: map[string]string{"team": ""}}, "", `no entry "team"`},
		"other Region":          {list{remote}, policy{}, "", "set the Region to eu-west-1"},
		"other Region, account": {list{remote}, policy{Accounts: list{fakekms.Account}}, "", "set the Region to eu-west-1"},
		"other Region, named":   {list{remote}, policy{Keys: list{remote}}, remote, ""},
		"one key in reach":      {list{remote, local}, policy{}, local, ""},
		"local replica":         {list{mrkRemote}, policy{}, mrkLocal, ""},
		"named replica":         {list{mrkRemote}, policy{Keys: list{mrkThird}}, mrkThird, ""},
		"not a replica":         {list{mrkForeign}, policy{Keys: list{mrkLocal}}, "", "allowed key"},
		"single-Region twin":    {list{strings.Replace(local, "us-east-1", "eu-west-1", 1)}, policy{Keys: list{local}}, "", "allowed key"},
	} {
		kms := new(fakekms.KMS)
		message := encryptUnder(t, kms, c.keys...)
		kms.Calls()
		err := decryptStream(io.Discard, bytes.NewReader(message), kms, c.policy)
		calls := kms.Calls()
		if c.called != "" && (err != nil || !slices.Equal(calls, list{"Decrypt " + c.called})) ||
			c.called == "" && (err == nil || !strings.Contains(err.Error(), c.refusal) || len(calls) > 0) {
			t.Errorf("%s: %v after the calls %q", name, err, calls)
		}
		if !kms.Wiped() {
			t.Errorf("%s: a data key was not wiped", name)
		}
	}
}

func TestOnlyKeyARNsAreCalled(t *testing.T) {
	t.Parallel()
	for _, key := range []envelope.WrappedKey{
		{Provider: "raw\x1b[2J", Info: local},
		{Provider: envelope.ProviderKMS, Info: "alias/app"},
		{Provider: envelope.ProviderKMS, Info: "arn:aws:kms:us-east-1:123456789012:alias/app"},
		{Provider: envelope.ProviderKMS, Info: "arn:aws:kms:example.com/:123456789012:key/mrk-1"},
		{Provider: envelope.ProviderKMS, Info: local + "\n"},
	} {
		kms := new(fakekms.KMS)
		_, err := envelope.NewUnwrapper(kms, envelope.Policy{}).Unwrap(t.Context(), []envelope.WrappedKey{key}, nil)
		if !errors.Is(err, envelope.ErrUnsupported) || strings.ContainsAny(err.Error(), "\x1b\n") || len(kms.Calls()) > 0 {
			t.Errorf("%q: %q", key.Info, err)
		}
	}
}

func TestFailedKeysAreSkipped(t *testing.T) {
	t.Parallel()
	kms := new(fakekms.KMS)
	message := encryptUnder(t, kms, local, foreign, remote)
	if calls, want := kms.Calls(), (list{"GenerateDataKey " + local, "Encrypt " + foreign, "Encrypt " + remote}); !slices.Equal(calls, want) {
		t.Errorf("got the calls %q, want %q", calls, want)
	}
	policy := envelope.Policy{Keys: list{local, foreign, remote}}
	for _, c := range []struct {
		failure error
		called  string
	}{
		{fakekms.ErrDisabled, foreign},
		{&kmsclient.Error{Cause: kmsclient.Unavailable}, remote}, // the rest of the Region is not tried
	} {
		kms.Fail(local, c.failure)
		must(t, decryptStream(io.Discard, bytes.NewReader(message), kms, policy))
		if calls := kms.Calls(); !slices.Equal(calls, list{"Decrypt " + local, "Decrypt " + c.called}) {
			t.Errorf("after %T: got the calls %q", c.failure, calls)
		}
	}
}

// lyingKMS changes the responses of Decrypt.
type lyingKMS struct {
	*fakekms.KMS
	change func(*kmsclient.DataKey)
}

func (k lyingKMS) Decrypt(ctx context.Context, key string, ciphertext []byte, entries map[string]string) (kmsclient.DataKey, error) {
	out, err := k.KMS.Decrypt(ctx, key, ciphertext, entries)
	k.change(&out)
	return out, err
}

func TestWrongDataKeysAreRefused(t *testing.T) {
	t.Parallel()
	for text, change := range map[string]func(*kmsclient.DataKey){
		"key commitment":   func(k *kmsclient.DataKey) { k.Plaintext[0]++ },
		"of 16 bytes":      func(k *kmsclient.DataKey) { k.Plaintext = k.Plaintext[:16] },
		"KMS used the key": func(k *kmsclient.DataKey) { k.KeyARN = foreign },
	} {
		kms := lyingKMS{new(fakekms.KMS), change}
		err := decryptStream(io.Discard, bytes.NewReader(encryptUnder(t, kms, local)), kms, envelope.Policy{})
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %q", err, text)
		}
	}
}

func TestUnreadableMessagesAreNotWritten(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		keys    list
		context map[string]string
	}{
		"no key":        {},
		"too many keys": {keys: slices.Repeat(list{local}, envelope.MaxKeys+1)},
		"no ARN":        {keys: list{local, "returned-as-is"}},
		"disabled key":  {keys: list{local, foreign}},
		"reserved":      {list{local}, map[string]string{"aws-crypto-public-key": "x"}},
		"not UTF-8":     {list{local}, map[string]string{"a": "\xff"}},
		"long context":  {list{local}, map[string]string{"a": strings.Repeat("x", 1<<16-7)}},
	} {
		kms := new(fakekms.KMS)
		kms.Fail(foreign, fakekms.ErrDisabled)
		if _, err := envelope.NewEncrypter(t.Context(), kms, c.keys, c.context); err == nil || !kms.Wiped() {
			t.Errorf("%s: %v, wiped: %t", name, err, kms.Wiped())
		}
	}
	kms := new(fakekms.KMS)
	e, err := envelope.NewEncrypter(t.Context(), kms, slices.Repeat(list{local}, envelope.MaxKeys), map[string]string{"a": strings.Repeat("x", 1<<16-8)})
	must(t, err)
	must(t, decryptStream(io.Discard, bytes.NewReader(encrypt(t, e, 1)), kms, envelope.Policy{}))
}

func TestMessageIDsDiffer(t *testing.T) {
	t.Parallel()
	kms := new(fakekms.KMS)
	if a, b := encryptUnder(t, kms, local)[3:35], encryptUnder(t, kms, local)[3:35]; bytes.Equal(a, b) {
		t.Errorf("two messages have the ID %x", a)
	}
}

type regionlessKMS struct{ *fakekms.KMS }

func (regionlessKMS) Region() string { return "" }

func TestMissingRegionIsNamed(t *testing.T) {
	t.Parallel()
	kms := regionlessKMS{new(fakekms.KMS)}
	err := decryptStream(io.Discard, bytes.NewReader(encryptUnder(t, kms, local)), kms, envelope.Policy{})
	if err == nil || !strings.Contains(err.Error(), "no Region is set") || !strings.Contains(err.Error(), "--region us-east-1") {
		t.Errorf("got %v", err)
	}
}

func TestRegionInAFileBecomesNoFlag(t *testing.T) {
	t.Parallel()
	key := envelope.WrappedKey{Provider: envelope.ProviderKMS, Info: strings.Replace(local, "us-east-1", "--yes", 1)}
	_, err := envelope.NewUnwrapper(regionlessKMS{new(fakekms.KMS)}, envelope.Policy{}).Unwrap(t.Context(), []envelope.WrappedKey{key}, nil)
	if err == nil || !strings.Contains(err.Error(), "pass --region=--yes ") {
		t.Errorf("got %v", err)
	}
}

func TestErrorsListOnlyTheFirstKeys(t *testing.T) {
	t.Parallel()
	kms := new(fakekms.KMS)
	var keys list
	for i := range envelope.MaxKeys {
		keys = append(keys, fakekms.ARN(strconv.Itoa(i)))
	}
	message := encryptUnder(t, kms, keys...)
	for _, key := range keys {
		kms.Fail(key, errors.New(key+" is denied"))
	}
	for _, policy := range []envelope.Policy{{}, {Keys: list{local}}} {
		err := decryptStream(io.Discard, bytes.NewReader(bytes.Clone(message)), kms, policy)
		if err == nil || strings.Count(err.Error(), "arn:") != 3 || !strings.HasSuffix(err.Error(), "and 29 more keys") {
			t.Errorf("got %v", err)
		}
	}
}
