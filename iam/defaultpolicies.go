package iam

import "github.com/kmsd/kmsd/internal/awstypes"

// DefaultKeyPolicy is the policy of a key that was created without one, in the
// form in which AWS KMS returns it.
func DefaultKeyPolicy(account string) string {
	return `{
  "Version" : "2012-10-17",
  "Id" : "key-default-1",
  "Statement" : [ {
    "Sid" : "Enable IAM User Permissions",
    "Effect" : "Allow",
    "Principal" : {
      "AWS" : "` + awstypes.RootARN(account) + `"
    },
    "Action" : "kms:*",
    "Resource" : "*"
  } ]
}`
}

// ManagedKeyPolicy returns the policy of a service's AWS managed key. Any principal in the account
// can use the key through the service, and the account can read its metadata (AWS KMS: "Key
// policies of AWS managed keys").
func ManagedKeyPolicy(account, region, service string) string {
	via := awstypes.Service{Name: service, Region: region}
	return `{
  "Version" : "2012-10-17",
  "Id" : "auto-` + service + `-2",
  "Statement" : [ {
    "Sid" : "Use through the service by all principals in the account",
    "Effect" : "Allow",
    "Principal" : {
      "AWS" : "*"
    },
    "Action" : [ "kms:Encrypt", "kms:Decrypt", "kms:ReEncrypt*", "kms:GenerateDataKey*", "kms:CreateGrant", "kms:DescribeKey" ],
    "Resource" : "*",
    "Condition" : {
      "StringEquals" : {
        "kms:CallerAccount" : "` + account + `",
        "kms:ViaService" : "` + via.Via() + `"
      }
    }
  }, {
    "Sid" : "Reading by the account",
    "Effect" : "Allow",
    "Principal" : {
      "AWS" : "` + awstypes.RootARN(account) + `"
    },
    "Action" : [ "kms:Describe*", "kms:Get*", "kms:List*", "kms:RevokeGrant" ],
    "Resource" : "*"
  } ]
}`
}
