package demo

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// issued holds credentials in a response of IAM or STS.
type issued struct {
	ID     string `xml:"AccessKeyId"`
	Secret string `xml:"SecretAccessKey"`
	Token  string `xml:"SessionToken"`
}

func (i issued) credentials() aws.Credentials {
	return aws.Credentials{AccessKeyID: i.ID, SecretAccessKey: i.Secret, SessionToken: i.Token}
}

// asUser runs work with a new access key of a user, and deletes the key afterward.
func (f *filler) asUser(ctx context.Context, name string, work func(client) error) error {
	var out struct {
		Key issued `xml:"AccessKey"`
	}
	if err := f.root.Call(ctx, "iam:CreateAccessKey", object{"UserName": name}, &out); err != nil {
		return err
	}
	err := work(f.root.as(out.Key.credentials()))
	created := object{"UserName": name, "AccessKeyId": out.Key.ID}
	return errors.Join(err, f.root.Call(ctx, "iam:DeleteAccessKey", created, nil))
}

// assume returns a client with a session of a role.
func (c client) assume(ctx context.Context, roleARN string) (client, error) {
	var out struct {
		Session issued `xml:"Credentials"`
	}
	err := c.Call(ctx, "sts:AssumeRole", object{"RoleArn": roleARN, "RoleSessionName": "demo"}, &out)
	return c.as(out.Session.credentials()), err
}
