package rights

import (
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// A Set is what an application or team may use. Each list has a row in Kinds.
type Set struct {
	// Keys maps the ARNs of single keys to their types.
	Keys            map[string]string `json:"keys"`
	KeyPrefixes     []string          `json:"keyPrefixes,omitempty"`
	CreateKeys      []string          `json:"createKeys,omitempty"`
	DeleteKeys      []string          `json:"deleteKeys,omitempty"`
	Secrets         []string          `json:"secrets"`
	Paths           []string          `json:"parameterPaths"`
	WriteSecrets    []string          `json:"writeSecrets,omitempty"`
	ReadParameters  []string          `json:"readParameters,omitempty"`
	WriteParameters []string          `json:"writeParameters,omitempty"`
	// ListsKeys lets a team find the keys that are shared with it. Any entry in Keys does that too.
	ListsKeys bool `json:"listsKeys,omitempty"`

	// ForPeople is set for a team, which also gets lists and details.
	ForPeople bool    `json:"-"`
	Edition   Edition `json:"-"`
}

// A Kind is one kind of right.
type Kind struct {
	// Flag gives the right in the commands, and is its name in the admin API. Kinds can share a RemoveFlag.
	Flag, RemoveFlag string
	// Label precedes an entry in the commands' tables, and Description in the console.
	Label, Description string
	Resource           Resource
	Access             Access
	// IsTree is set if an entry also covers everything below it.
	IsTree bool
	// List returns the entries in a set.
	List func(*Set) *[]string

	// sid is the ID of the statement from which the entries are read back. For keys, a number follows it.
	sid string
	// statements returns the statements for a list that is not empty.
	statements builder
}

// A builder returns the statements for a kind's entries in a set.
type builder func(k *Kind, r Set) []Statement

// Access says whether a kind includes the use of its resources.
type Access int

const (
	// Manage allows only the kind's own actions.
	Manage Access = iota
	// Use allows using a key, or reading a value.
	Use
	// Write includes Use.
	Write
)

// UseKeys is the kind that --key gives for a prefix. The same flag gives the single keys, which are no list because
// each has a type.
var UseKeys = &Kind{
	Flag: "key", RemoveFlag: "remove-key", Label: "Keys below", Description: "May use the keys below",
	Resource: Keys, Access: Use, List: func(r *Set) *[]string { return &r.KeyPrefixes },
	sid: ownership.KeyPrefixesSid, statements: onTaggedKeys(KeyActions(UnknownKeys)...),
}

// Kinds has all kinds of rights, in the order of their statements. A new row can go anywhere, but the order of the
// others is part of the stored texts.
var Kinds = []*Kind{
	UseKeys,
	{
		Flag: "create-keys", RemoveFlag: "remove-create-keys", Label: "Creates keys below", Description: "May create keys below",
		Resource: Keys, Access: Manage, List: func(r *Set) *[]string { return &r.CreateKeys },
		sid: "NameKeys", statements: createKeyStatements,
	},
	{
		Flag: "delete-keys", RemoveFlag: "remove-delete-keys", Label: "Deletes keys below", Description: "May delete keys below",
		Resource: Keys, Access: Manage, List: func(r *Set) *[]string { return &r.DeleteKeys },
		sid: "DeleteKeys", statements: onTaggedKeys("kms:ScheduleKeyDeletion"),
	},
	{
		Flag: "read-secrets", RemoveFlag: "remove-secret", Label: "Secret", Description: "May read these secrets",
		Resource: Secrets, Access: Use, List: func(r *Set) *[]string { return &r.Secrets },
		sid: "Secrets", statements: onValues("secretsmanager:DescribeSecret", "secretsmanager:GetSecretValue"),
	},
	{
		Flag: "parameter-path", RemoveFlag: "remove-parameter-path", Label: "Parameter path", Description: "May read these parameters",
		Resource: Parameters, Access: Use, IsTree: true, List: func(r *Set) *[]string { return &r.Paths },
		sid: "Parameters", statements: onValues("ssm:GetParameter", "ssm:GetParameters", "ssm:GetParametersByPath"),
	},
	{
		Flag: "write-secrets", RemoveFlag: "remove-secret", Label: "Writable secret", Description: "May read and write these secrets",
		Resource: Secrets, Access: Write, List: func(r *Set) *[]string { return &r.WriteSecrets },
		sid: "WriteSecrets", statements: onValues(
			"secretsmanager:CreateSecret", "secretsmanager:DescribeSecret", "secretsmanager:GetSecretValue", "secretsmanager:ListSecretVersionIds",
			"secretsmanager:PutSecretValue", "secretsmanager:UpdateSecret", "secretsmanager:UpdateSecretVersionStage"),
	},
	{
		Flag: "read-parameters", RemoveFlag: "remove-parameter-path", Label: "Parameter", Description: "May read these parameters",
		Resource: Parameters, Access: Use, List: func(r *Set) *[]string { return &r.ReadParameters },
		sid: "ReadParameters", statements: onValues("ssm:GetParameter", "ssm:GetParameters"),
	},
	{
		Flag: "write-parameters", RemoveFlag: "remove-parameter-path", Label: "Writable parameter", Description: "May read and write these parameters",
		Resource: Parameters, Access: Write, List: func(r *Set) *[]string { return &r.WriteParameters },
		sid: "WriteParameters", statements: onValues("ssm:GetParameter", "ssm:GetParameterHistory", "ssm:GetParameters", "ssm:PutParameter"),
	},
}
