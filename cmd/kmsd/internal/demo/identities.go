package demo

import (
	"context"
)

// identity is a sample user or role.
type identity struct {
	kind       string // User or Role
	name, team string
	inline     string // the text of a policy, or empty
	managed    string // the name of an AWS managed policy, or empty
}

// identities lists the samples. Most applications get their rights from key policies and grants.
var identities = []identity{
	{kind: "User", name: "administrator", team: "platform", managed: "AdministratorAccess"},
	{kind: "User", name: "developer", team: "payments", inline: policy(
		allow("FindKeys", "kms:ListKeys", "kms:ListAliases", "kms:DescribeKey"),
	)},
	{kind: "Role", name: "auditor", team: "security", managed: "KmsdAuditor"},
	{kind: "Role", name: "key-administrator", team: "security", managed: "KmsdKeyAdministrator"},
	{kind: "Role", name: "payments-app", team: "payments", inline: policy(
		allow("ReadSettings", "secretsmanager:GetSecretValue", "ssm:GetParameter").when("aws:ResourceTag/team", "payments"),
	)},
	{kind: "Role", name: "reports-app", team: "finance", inline: policy(
		allow("ReadSecrets", "secretsmanager:GetSecretValue"),
	)},
	{kind: "Role", name: kmipClient, team: "platform", inline: policy(allow("ReadObjects", "kmip:Locate", "kmip:Get"))},
	{kind: "Role", name: "backup-job", team: "platform"},
	{kind: "Role", name: "release-pipeline", team: "platform", inline: policy(
		allow("SignReleases", "kms:Sign", "kms:GetPublicKey").when("aws:ResourceTag/team", "platform"),
	)},
}

func (f *filler) addIdentities(ctx context.Context) error {
	for _, i := range identities {
		err := f.addIdentity(ctx, i)
		if refusedWith(err, "EntityAlreadyExists") {
			f.found = true
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (f *filler) addIdentity(ctx context.Context, i identity) error {
	call := func(action string, in object) error {
		in[i.kind+"Name"] = i.name
		return f.root.Call(ctx, "iam:"+action, in, nil)
	}
	create := object{"Tags.member.1.Key": "team", "Tags.member.1.Value": i.team}
	if i.kind == "Role" {
		trust := statement{Effect: "Allow", Action: []string{"sts:AssumeRole"}}
		create["AssumeRolePolicyDocument"] = policy(trust.to(f.arn("root")))
	}
	if i.name == kmipClient {
		create["AssumeRolePolicyDocument"] = kmipTrust
	}
	err := call("Create"+i.kind, create)
	if err == nil && i.inline != "" {
		err = call("Put"+i.kind+"Policy", object{"PolicyName": i.name, "PolicyDocument": i.inline})
	}
	if err == nil && i.managed != "" {
		err = call("Attach"+i.kind+"Policy", object{"PolicyArn": "arn:aws:iam::aws:policy/" + i.managed})
	}
	return err
}
