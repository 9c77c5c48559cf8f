package clients_test

const (
	hostParameter     = "/shop/db/host"
	passwordParameter = "/shop/db/password"
	listParameter     = "/shop/zones"
)

func parametersScript(s *script) {
	host := object{"Name": hostParameter, "Type": "String", "Value": "db.example.com", "Tags": tagList("team", "shop")}
	s.ok("PutParameter", host, object{"Version": 1.0, "Tier": "Standard"})
	s.fails("PutParameter", host, "ParameterAlreadyExists", "The parameter already exists.")
	s.ok("PutParameter", object{"Name": passwordParameter, "Type": "SecureString", "Value": "first"}, nil)
	s.ok("PutParameter", object{"Name": passwordParameter, "Value": unicodeSecret, "Overwrite": true}, object{"Version": 2.0})
	s.ok("PutParameter", object{"Name": listParameter, "Type": "StringList", "Value": "a,b", "Tier": "Advanced"}, object{"Tier": "Advanced"})
	s.fails("PutParameter", object{"Name": "port", "Type": "String", "Value": "x", "AllowedPattern": `^\d+$`}, "ParameterPatternMismatchException", "")
	parameterReads(s)
	parameterLabels(s)
	parameterTags(s)
	parameterSharing(s)
	parameterSettings(s)
	s.ok("DeleteParameter", object{"Name": hostParameter}, nil)
	s.fails("DeleteParameter", object{"Name": hostParameter}, "ParameterNotFound", "")
	s.ok("DeleteParameters", object{"Names": listOf(hostParameter, listParameter)},
		object{"DeletedParameters": listOf(listParameter), "InvalidParameters": listOf(hostParameter)})
	s.covered(19)
}

func parameterARN(region, name string) string {
	return "arn:aws:ssm:" + region + ":" + account + ":parameter" + name
}

func parameterReads(s *script) {
	s.ok("GetParameter", object{"Name": passwordParameter, "WithDecryption": true}, object{"Parameter": object{
		"Name": passwordParameter, "ARN": parameterARN(s.region, passwordParameter), "Type": "SecureString", "Value": unicodeSecret,
		"Version": 2.0, "DataType": "text", "LastModifiedDate": packedTime, "Selector": nil,
	}})
	s.ok("GetParameter", object{"Name": passwordParameter}, object{"Parameter": object{"Value": base64Text}})
	s.fails("GetParameter", object{"Name": "/missing"}, "ParameterNotFound", "")
	s.fails("GetParameter", object{"Name": hostParameter + ":9"}, "ParameterVersionNotFound", "could not find version 9")
	s.ok("GetParameters", object{"Names": listOf(listParameter, "/missing")},
		object{"Parameters": listOf(object{"Value": "a,b"}), "InvalidParameters": listOf("/missing")})
	s.pages("GetParametersByPath", object{"Path": "/shop", "Recursive": true, "WithDecryption": true},
		"Parameters", "Value", "db.example.com", unicodeSecret, "a,b")
	s.pages("GetParameterHistory", object{"Name": passwordParameter, "WithDecryption": true}, "Parameters", "Value", "first", unicodeSecret)
	s.pages("DescribeParameters", nil, "Parameters", "Name", hostParameter, passwordParameter, listParameter)
	s.fails("DescribeParameters", object{"NextToken": "made up"}, "InvalidNextToken", "")
}

func parameterLabels(s *script) {
	labels := object{"Name": passwordParameter, "ParameterVersion": 1, "Labels": listOf("live", "1st")}
	s.ok("LabelParameterVersion", labels, object{"ParameterVersion": 1.0, "InvalidLabels": listOf("1st")})
	s.ok("GetParameter", object{"Name": passwordParameter + ":live", "WithDecryption": true},
		object{"Parameter": object{"Name": passwordParameter, "Selector": ":live", "Value": "first"}})
	labels["Labels"] = listOf("live", "other")
	s.ok("UnlabelParameterVersion", labels, object{"RemovedLabels": listOf("live"), "InvalidLabels": listOf("other")})
}

func parameterTags(s *script) {
	const kind, id = "ResourceType", "ResourceId"
	s.ok("AddTagsToResource", object{kind: "Parameter", id: hostParameter, "Tags": tagList("stage", "live")}, nil)
	s.ok("RemoveTagsFromResource", object{kind: "Parameter", id: hostParameter, "TagKeys": listOf("team")}, nil)
	s.ok("ListTagsForResource", object{kind: "Parameter", id: hostParameter}, object{"TagList": tagList("stage", "live")})
	s.fails("ListTagsForResource", object{kind: "Parameter", id: "/missing"}, "InvalidResourceId", "")
}

func parameterSharing(s *script) {
	arn := parameterARN(s.region, listParameter)
	put := s.ok("PutResourcePolicy", object{"ResourceArn": arn, "Policy": resourcePolicy(account, "ssm:GetParameter", arn)}, nil)
	s.pages("GetResourcePolicies", object{"ResourceArn": arn}, "Policies", "PolicyHash", put["PolicyHash"].(string))
	remove := object{"ResourceArn": arn, "PolicyId": put["PolicyId"], "PolicyHash": "stale"}
	s.fails("DeleteResourcePolicy", remove, "ResourcePolicyConflictException", "")
	remove["PolicyHash"] = put["PolicyHash"]
	s.ok("DeleteResourcePolicy", remove, nil)
}

func parameterSettings(s *script) {
	const id = "/ssm/parameter-store/default-parameter-tier"
	s.ok("UpdateServiceSetting", object{"SettingId": id, "SettingValue": "Advanced"}, nil)
	s.ok("GetServiceSetting", object{"SettingId": id},
		object{"ServiceSetting": object{"SettingValue": "Advanced", "Status": "Customized", "LastModifiedDate": packedTime}})
	s.ok("ResetServiceSetting", object{"SettingId": id}, object{"ServiceSetting": object{"SettingValue": "Standard", "Status": "Default"}})
	s.fails("GetServiceSetting", object{"SettingId": "/ssm/other"}, "ServiceSettingNotFound", "")
}
