package ssmapi

import (
	"bytes"
	"context"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/esdk"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/internal/valuemove"
	"github.com/kmsd/kmsd/wire/admin"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

func moveOperation() *service.Operation {
	return valuemove.Operation(admin.MoveParameters, wire.ServiceName, moveParameters, actionPrefix+"DescribeParameters")
}

func moveParameters(ctx context.Context, p *valuemove.Page) {
	start := fsm.ParameterID{Account: p.Command.Account, Region: p.Region, Path: p.Start()}
	for first := range p.View.Parameters(start.Account, start.Region, start.Path, "") {
		moveParameter(ctx, p, first) // the previous page may have ended among its versions
		break
	}
	for parameter := range p.View.Parameters(start.Account, start.Region, "", start.Path) {
		if p.Full() {
			return
		}
		moveParameter(ctx, p, parameter)
	}
}

func moveParameter(ctx context.Context, p *valuemove.Page, parameter *fsm.Parameter) {
	for _, number := range parameter.Versions() {
		v, ok := p.View.ParameterVersion(parameter, number)
		if ok && p.Visit(v.Path, uint64(number)) && v.KeyARN == p.From && p.Stale(kmsCiphertext(v)) {
			p.Try(v.ARN(), func() (int, error) { return moveVersion(ctx, p, *v) })
		}
	}
}

// kmsCiphertext returns what KMS encrypted for a SecureString: the value or its data key.
func kmsCiphertext(v *fsm.ParameterVersion) fsm.WrappedKey {
	key := fsm.WrappedKey{KeyARN: v.KeyARN, Blob: v.Value}
	if v.Advanced {
		if message, err := esdk.Open(bytes.NewReader(v.Value)); err == nil {
			key.Blob = message.Keys[0].Ciphertext
		}
	}
	return key
}

// moveVersion requires what overwriting the parameter needs. The lookup makes it a precondition.
func moveVersion(ctx context.Context, p *valuemove.Page, v fsm.ParameterVersion) (size int, err error) {
	err = p.Allow(service.Permission{
		Action: actionPrefix + "PutParameter", ResourceTraits: existingParameter, Resource: findParameter(p.Request, v.ARN()),
		Conditions: func(key string) []string { return putConditions(&wire.PutParameterRequest{Overwrite: new(true)}, key) },
	})
	if err != nil {
		return 0, err
	}
	named := v.KeyID
	v.KeyID = p.ToID
	if err := reencrypt(ctx, p.Request, &v); err != nil {
		return 0, err
	}
	if p.Resolve(named) == p.To {
		v.KeyID = named
	}
	p.Command.Parameters = append(p.Command.Parameters,
		fsm.MovedParameter{Path: v.Path, Number: v.Number, Value: v.Value, KeyID: v.KeyID, KeyARN: v.KeyARN})
	return len(v.Value) + len(v.KeyID), nil
}

// reencrypt encrypts a version's value under its KeyID, and checks that the caller can decrypt the result.
func reencrypt(ctx context.Context, r *service.Request, v *fsm.ParameterVersion) error {
	bound := encryptionContext(v.ARN())
	plaintext, err := decryptValue(ctx, r, v, bound)
	if err != nil {
		return err
	}
	if err := encryptValue(ctx, r, v, plaintext); err != nil {
		return err
	}
	plaintext, err = decryptValue(ctx, r, v, bound)
	crypto.Wipe(plaintext)
	return err
}
