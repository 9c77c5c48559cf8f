package deny_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"strings"
	"time"

	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis"
)

// exemptBodies are the requests of the rows that have none, because no Deny applies to them.
var exemptBodies = map[string]string{
	"GetIssuer": `"accountId":"111122223333"`, "GetIssuerKeys": `"accountId":"111122223333"`, "ConsoleLogin": `"token":"a"`,
	"CheckAccess": `"checks":[{"action":"kms:Decrypt","resource":"$key"}]`, "AgreeToResetKeyPolicy": `"keyArn":"$key"`,
	"ChangeSeal": `"seals":["file:/seal.key"]`, "GetHealthStatus": `$request`, "StartStaleReads": `"seconds":3600`,
	"ListOwnTeams": `"token":"a"`, "RecognizePolicies": `"policies":["{}"]`,
	"GeneratePolicies": `"rights":[{"kind":"key","arn":"$key"}]`,
}

// otherForms are valid requests with members that the operation's first row excludes. One that
// begins with another operation needs the state at that row.
var otherForms = map[string][]string{
	"PutParameter": {
		`"Name":"q","Value":"a","Type":"String"`, `"Name":"q","Value":"a","Type":"SecureString","Tier":"Advanced","Policies":"[]"`,
	},
	"CreateSecret":        {`"Name":"q","SecretBinary":"AA==","AddReplicaRegions":[{"Region":"eu-west-1"}]`},
	"PutSecretValue":      {`"SecretId":"s","SecretBinary":"AA=="`},
	"UpdateSecret":        {`"SecretId":"s","SecretBinary":"AA=="`},
	"BatchGetSecretValue": {`"Filters":[{"Key":"name","Values":["s"]}]`},
	"RotateSecret":        {`"SecretId":"s","RotationLambdaARN":"$function","RotationRules":{"ScheduleExpression":"rate(9 days)"}`},
	"GenerateDataKey":     {`"KeyId":"$key","NumberOfBytes":1`},
	"CreateGrant": {
		`"KeyId":"$key","GranteePrincipal":"$caller","Operations":["Decrypt"],"Constraints":{}`,
		`"KeyId":"$key","GranteeServicePrincipal":"a.amazonaws.com","RetiringServicePrincipal":"a.amazonaws.com","Operations":["Decrypt"],` +
			`"Constraints":{"SourceArn":"arn:aws:s3::111122223333:a"}`,
	},
	"ImportKeyMaterial":        {`"KeyId":"$key","ImportToken":"$token","EncryptedKeyMaterial":"$wrapped","ValidTo":1800000000`},
	"Explain":                  {`"principal":"$app","action":"kms:Decrypt","resource":"$key"`},
	"DisconnectCustomKeyStore": {`CreateKey "Origin":"EXTERNAL_KEY_STORE","CustomKeyStoreId":"$store","XksKeyId":"a"`},
	"DescribeParameters":       {`"ParameterFilters":[{"Key":"Name","Values":["a"]}]`, `"Filters":[{"Key":"Name","Values":["a"]}]`},
	"GetParametersByPath":      {`"Path":"/a","ParameterFilters":[{"Key":"Label","Values":["a"]}]`},
	"ListSecrets":              {`"Filters":[{"Key":"all","Values":["a"]}]`},
	"SetConfig": {`"throttle":"custom","rates":{"rsa":1},"xksRoutes":[{"name":"xks.test","addresses":["127.0.0.1:1"]}],"rotationFunctions":[` +
		`{"arn":"arn:aws:lambda:$here:function:f1","url":"https://127.0.0.1/a","accounts":["111122223333"],"key":"$member"}]`},
}

// texts are valid values for the members that a request omits and that do not accept "a".
var texts = map[string]string{
	"Path": "/a/", "NewPath": "/a/", "PathPrefix": "/a/", "AllowedPattern": ".*|", "XksProxyUriPath": "/a/kms/xks/v1",
	"Policy": policy(allowAll), "PolicyInputList": policy(allowAll), "PermissionsBoundaryPolicyInputList": policy(allowAll),
	"SessionPolicy": policy(allowAll), "Region": "eu-west-1", "Regions": "us-east-1", "CIDRs": "192.0.2.0/24",
	"ContextKeyName": "aws:PrincipalTag/a", "ContextKeyType": "stringList", "AttributeKey": "Username", "SourceArn": "arn:aws:s3::111122223333:a",
	"ResourceArns": "arn:aws:kms:us-east-1:111122223333:key/a", "Rates": "rsa", "Context": "aws:RequestTag/a",
	"GranteeServicePrincipal": "a.amazonaws.com", "RetiringServicePrincipal": "a.amazonaws.com",
}

// adminRequests has the request types of the admin API, each with the names of its operations.
var adminRequests = map[string]any{
	`GetStatus ListMembers GetAuthority GetKMIPAuthority GetConfig GetTraffic ProbeCluster CreateConsoleLink RotateRootKey
	RevokeSessions PreviewTimeRepair`: struct{}{},

	"AgreeToRestoreKey":                   admin.AgreeToRestoreKeyRequest{},
	"ChangeSeal":                          admin.ChangeSealRequest{},
	"StartStaleReads":                     admin.StartStaleReadsRequest{},
	"StopStaleReads":                      admin.StopStaleReadsRequest{},
	"Unfence":                             admin.UnfenceRequest{},
	"CheckAccess":                         admin.CheckAccessRequest{},
	"GeneratePolicies":                    admin.GeneratePoliciesRequest{},
	"RecognizePolicies":                   admin.RecognizePoliciesRequest{},
	"CheckKeyPolicy":                      admin.CheckKeyPolicyRequest{},
	"ChangeKeyShares":                     admin.ChangeKeySharesRequest{},
	"CheckKeyShares":                      admin.CheckKeySharesRequest{},
	"ListKeyShares":                       admin.ListKeySharesRequest{},
	"RetireKeyMaterial":                   admin.KeyMaterialsRequest{},
	"ReinstateKeyMaterial":                admin.KeyMaterialsRequest{},
	"CloseAccount":                        admin.CloseAccountRequest{},
	"GetSignOn":                           admin.GetSignOnRequest{},
	"SetSignOn":                           admin.SetSignOnRequest{},
	"DeleteSignOn":                        admin.DeleteSignOnRequest{},
	"CheckSignOn":                         admin.CheckSignOnRequest{},
	"ListOwnTeams":                        admin.ListOwnTeamsRequest{},
	"BlockSubject":                        admin.BlockSubjectRequest{},
	"UnblockSubject":                      admin.UnblockSubjectRequest{},
	"ListBlockedSubjects":                 admin.ListBlockedSubjectsRequest{},
	"ConsoleLogin":                        admin.ConsoleLoginRequest{},
	"CreateAccount":                       admin.CreateAccountRequest{},
	"CreateJoinToken":                     admin.CreateJoinTokenRequest{},
	"CreateKMIPClient":                    admin.CreateKMIPClientRequest{},
	"CreateKMIPObject":                    admin.CreateKMIPObjectRequest{},
	"CreateKeyStore":                      admin.CreateKeyStoreRequest{},
	"DeleteKeyStore":                      admin.DeleteKeyStoreRequest{},
	"Explain ExplainAccess":               admin.ExplainRequest{},
	"ExplainAllowed ExplainAccessAllowed": admin.ExplainAllowedRequest{},
	"ExplainDenial":                       admin.ExplainDenialRequest{},
	"ConfirmBackup":                       admin.ConfirmBackupRequest{},
	"GetBackup":                           admin.GetBackupRequest{},
	"GetIssuer GetIssuerKeys":             admin.GetIssuerRequest{},
	"ListKeyErasures":                     admin.ListKeyErasuresRequest{},
	"GetKeyActivity":                      admin.GetKeyActivityRequest{},
	"GetKeyDeadlines":                     admin.GetDeadlinesRequest{},
	"GetSecretDeadlines":                  admin.GetDeadlinesRequest{},
	"GetParameterDeadlines":               admin.GetDeadlinesRequest{},
	"GetUsage GetAccountUsage":            admin.GetUsageRequest{},
	"LeaveCluster":                        admin.LeaveClusterRequest{},
	"ListAccessFindings":                  admin.ListAccessFindingsRequest{},
	"ListAccounts":                        admin.ListAccountsRequest{},
	"ListJoinTokens":                      admin.ListJoinTokensRequest{},
	"ListKMIPClients":                     admin.ListKMIPClientsRequest{},
	"ListKMIPObjects":                     admin.ListKMIPObjectsRequest{},
	"ListKeyDependents":                   admin.ListKeyDependentsRequest{},
	"ListKeyInventory":                    admin.ListKeyInventoryRequest{},
	"ListKeyNames ListSecretNames ListParameterNames": admin.ListNamesRequest{},
	"GetParameterProtection":                          admin.GetParameterProtectionRequest{Name: "/a"},
	"ListKeyStores":                                   admin.ListKeyStoresRequest{},
	"PurgeAccount PreviewAccountPurge":                admin.PurgeAccountRequest{},
	"RemoveMember":                                    admin.RemoveMemberRequest{},
	"RenewKMIPClient":                                 admin.RenewKMIPClientRequest{},
	"RepairTime":                                      admin.RepairTimeRequest{},
	"ReplayKeyPolicy":                                 admin.ReplayKeyPolicyRequest{},
	"ResetKeyPolicy AgreeToResetKeyPolicy":            admin.ResetKeyPolicyRequest{},
	"ResetRootCredential":                             admin.ResetRootCredentialRequest{},
	"RestoreBackup":                                   admin.RestoreBackupRequest{},
	"RestoreKey":                                      admin.RestoreKeyRequest{},
	"RestoreValue":                                    admin.RestoreValueRequest{},
	"ResumeDue":                                       admin.ResumeDueRequest{},
	"RevokeJoinToken":                                 admin.RevokeJoinTokenRequest{},
	"RevokeKMIPClient":                                admin.RevokeKMIPClientRequest{},
	"RotateAuthority":                                 admin.RotateAuthorityRequest{},
	"RotateKMIPAuthority":                             admin.RotateKMIPAuthorityRequest{},
	"RotateKeyStore":                                  admin.RotateKeyStoreRequest{},
	"DeleteAccountKeys":                               admin.DeleteAccountKeysRequest{},
	"RotateManagedKeys":                               admin.RotateManagedKeysRequest{},
	"SearchEvents":                                    admin.SearchEventsRequest{},
	"FindPerson":                                      admin.FindPersonRequest{},
	"GetDepartureReport":                              admin.GetDepartureReportRequest{},
	"SearchAudit":                                     admin.SearchAuditRequest{},
	"SetBackupRecipients":                             admin.SetBackupRecipientsRequest{},
	"SetConfig":                                       admin.SetConfigRequest{},
	"SetKeyStore":                                     admin.SetKeyStoreRequest{},
	"SetRecoveryRecipient":                            admin.SetRecoveryRecipientRequest{},
	"StageBackup":                                     admin.StageBackupRequest{},

	"MoveSecrets MoveParameters MoveKMIPObjects": admin.MoveValuesRequest{},
}

// template returns a request with all members of its type.
func (p *prober) template(request any) any {
	if p.row.service == "kms-xks-proxy" {
		metadata := with(request.(obj)["requestMetadata"].(obj), obj{"awsSourceVpc": "a", "awsSourceVpce": "a", "kmsViaService": "a"})
		return obj{
			"requestMetadata": metadata, "plaintext": blob{}, "additionalAuthenticatedData": blob{}, "ciphertext": blob{},
			"ciphertextMetadata": blob{}, "initializationVector": blob{}, "authenticationTag": blob{},
		}
	}
	template := templateOf(p.requestType(), "", request).(obj)
	delete(template, "XksProxyUriEndpoint") // another name has no route to the test's proxy, and would be dialed
	if p.row.service == "kms" && template["Policy"] != nil {
		template["Policy"] = policy(with(allowAll, obj{"Principal": obj{"AWS": testkit.Account}}))
	}
	return template
}

func (p *prober) requestType() reflect.Type {
	for _, op := range apis.Served.Describe(p.row.service).Operations {
		if op.Name == p.row.op {
			return reflect.TypeOf(op.New())
		}
	}
	for names, request := range adminRequests {
		for name := range strings.FieldsSeq(names) {
			if name == p.row.op {
				return reflect.TypeOf(request)
			}
		}
	}
	p.t.Fatalf("adminRequests lacks %s", p.row.op)
	return nil
}

func templateOf(t reflect.Type, name string, given any) any {
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return templateOf(t.Elem(), name, given)
	case kind == reflect.Bool:
		return false
	case kind == reflect.String:
		text, _ := given.(string)
		return cmp.Or(text, texts[name], "a")
	case kind == reflect.Map:
		return pairs{cmp.Or(texts[name], "a"), templateOf(t.Elem(), "", nil)}
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return blob{}
	case kind == reflect.Slice:
		list, _ := given.([]any)
		return []any{templateOf(t.Elem(), name, append(list, nil)[0])}
	case kind != reflect.Struct || t == reflect.TypeFor[time.Time]():
		return 1
	}
	members, _ := given.(obj)
	out := obj{}
	for _, field := range reflect.VisibleFields(t) {
		member, _, _ := strings.Cut(cmp.Or(field.Tag.Get("json"), field.Name), ",")
		if t.Name() == "PolicyDescriptorType" {
			return obj{"arn": "arn:aws:iam::aws:policy/ReadOnlyAccess"}
		}
		out[member] = templateOf(field.Type, field.Name, members[member])
	}
	return out
}

func (p *prober) isQuery() bool { return apis.Served.Describe(p.row.service).Protocol == apis.Query }

// parse reads a row's body. Lists in a query have one element.
func (p *prober) parse(body string) obj {
	out := obj{}
	if !p.isQuery() {
		if err := json.Unmarshal([]byte("{"+body+"}"), &out); err != nil {
			p.t.Fatal(err)
		}
		return out
	}
	for path, values := range must(url.ParseQuery(body)) {
		switch name, member, isList := strings.Cut(path, ".member.1"); {
		case !isList:
			out[name] = values[0]
		case member == "":
			out[name] = []any{values[0]}
		case out[name] == nil:
			out[name] = []any{obj{member[1:]: values[0]}}
		default:
			out[name].([]any)[0].(obj)[member[1:]] = values[0]
		}
	}
	return out
}

// format reverses parse.
func (p *prober) format(request any) string {
	if !p.isQuery() {
		return members(request)
	}
	form := url.Values{}
	addToForm(form, "", request)
	return form.Encode()
}

func addToForm(form url.Values, path string, value any) {
	switch v := value.(type) {
	case obj:
		for name, member := range v {
			addToForm(form, path+"."+name, member)
		}
	case []any:
		for i, element := range v {
			addToForm(form, fmt.Sprint(path, ".member.", i+1), element)
		}
	default:
		form.Set(path[1:], fmt.Sprint(v))
	}
}
