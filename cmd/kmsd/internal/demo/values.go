package demo

import (
	"context"
	"maps"
)

const paymentsKey = "alias/payments-secrets"

// value is a sample secret or parameter.
type value struct {
	name, description, team string
	create                  object    // further parameters of the call that creates it
	then                    []keyCall // made by the root user, without the name
}

func (f *filler) secrets() []value {
	rotate := object{
		"RotationLambdaARN": "arn:aws:lambda:" + f.root.Region + ":" + f.account + ":function:kmsd-random-password",
		"RotationRules":     object{"AutomaticallyAfterDays": 30},
	}
	return []value{{
		name: "payments/database", description: "Login of the payments service", team: "payments",
		create: object{"KmsKeyId": paymentsKey, "SecretString": `{"username":"payments","password":"sample-1"}`},
		then:   []keyCall{{"PutSecretValue", object{"SecretString": `{"username":"payments","password":"sample-2"}`}}},
	}, {
		name: "payments/provider-token", description: "API token of the card provider, in two Regions", team: "payments",
		create: object{"SecretString": "sample-token", "AddReplicaRegions": []object{{"Region": f.otherRegion()}}},
	}, {
		name: "platform/cookie-secret", description: "Replaced by a random value every 30 days", team: "platform",
		create: object{"SecretString": "sample-secret"},
		then:   []keyCall{{"RotateSecret", rotate}},
	}}
}

var parameters = []value{{
	name: "/payments/production/database/host", description: "Primary of the payments database", team: "payments",
	create: object{"Type": "String", "Value": "db1.example.com"},
	then: []keyCall{
		{"LabelParameterVersion", object{"Labels": []string{"before-migration"}}},
		{"PutParameter", object{"Value": "db2.example.com", "Overwrite": true}},
	},
}, {
	name: "/payments/production/webhook-secret", description: "Authenticates the provider's callbacks", team: "payments",
	create: object{"Type": "SecureString", "KeyId": paymentsKey, "Value": "sample-secret"},
}, {
	name: "/reports/production/recipients", description: "Who gets the monthly report", team: "finance",
	create: object{"Type": "StringList", "Value": "finance@example.com,audit@example.com"},
}, {
	name: "/reports/production/smtp-password", description: "Login at the mail server", team: "finance",
	create: object{"Type": "SecureString", "Value": "sample-password"},
}}

// addValues adds secrets and parameters only along with their key and their readers, whose owner
// may otherwise have changed them.
func (f *filler) addValues(ctx context.Context) error {
	if f.found {
		return nil
	}
	for _, v := range f.secrets() {
		if err := f.addValue(ctx, "secretsmanager", "CreateSecret", "SecretId", v); err != nil {
			return err
		}
	}
	for _, v := range parameters {
		if err := f.addValue(ctx, "ssm", "PutParameter", "Name", v); err != nil {
			return err
		}
	}
	return f.asUser(ctx, "administrator", func(c client) error { return f.readSecret(ctx, c) })
}

// addValue leaves an existing one alone. nameMember is the parameter that names it in later calls.
func (f *filler) addValue(ctx context.Context, service, create, nameMember string, v value) error {
	in := object{"Name": v.name, "Description": v.description, "Tags": []object{{"Key": "team", "Value": v.team}}}
	maps.Copy(in, v.create)
	err := f.root.Call(ctx, service+":"+create, in, nil)
	if refusedWith(err, "ResourceExists") || refusedWith(err, "ParameterAlreadyExists") {
		return nil
	}
	for _, call := range v.then {
		in := object{nameMember: v.name}
		maps.Copy(in, call.in)
		if err == nil {
			err = f.root.Call(ctx, service+":"+call.operation, in, nil)
		}
	}
	return err
}

// readSecret leaves two reads in the audit log. The secret's key refuses that of reports-app.
func (f *filler) readSecret(ctx context.Context, administrator client) error {
	for _, role := range []string{"payments-app", "reports-app"} {
		c, err := administrator.assume(ctx, f.arn("role/"+role))
		if err == nil {
			err = c.Call(ctx, "secretsmanager:GetSecretValue", object{"SecretId": "payments/database"}, nil)
		}
		if err != nil && !refusedWith(err, "AccessDenied") {
			return err
		}
	}
	return nil
}
