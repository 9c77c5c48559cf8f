package ownership

import "strings"

const (
	// ApplicationTag and PersonTag mark what kmsd app and kmsd user have created. Their value is the name.
	ApplicationTag = "kmsd:app"
	PersonTag      = "kmsd:user"
	// PlaceholderTag marks a user or role that exists only so that the policies which kmsd migrate copies can name it.
	PlaceholderTag = "kmsd:placeholder"
	// RunByTag hands an application to a team. It is on the application's user and on its policy.
	RunByTag = "kmsd:run-by"
	// RunPolicyPath is the IAM path of the policies with which teams run their applications.
	RunPolicyPath = "/kmsd-run/"
)

// The commands record a rotation of access keys, their lock and an invitation in these tags of a user. The generated
// policies let a team set the first four on its applications, and an invited person remove the last.
const (
	IssuingTag    = "kmsd:app-issuing"
	NewKeyTag     = "kmsd:app-key"
	OldKeyTag     = "kmsd:app-old-key"
	LockTagPrefix = "kmsd:app-lock-"
	InvitedTag    = "kmsd:invited"
)

// RotateInstead follows the advice to revoke the access keys of applications that have only one. With two, nobody
// can tell which one an application runs with, and finishing the rotation could leave only a thief's.
const RotateInstead = "These have only one access key, so you can avoid the outage instead: run kmsd app rotate NAME --env-file FILE, " +
	"restart the application, and then run kmsd app rotate NAME --finish and kmsd user report NAME"

// RunPolicyARN returns the ARN of the policy with which a team runs its applications.
func RunPolicyARN(account, team string) string {
	return "arn:aws:iam::" + account + ":policy" + RunPolicyPath + "kmsd-run-" + strings.ToLower(team)
}

// A TeamRef is the team that runs an application. The unique ID of its role keeps a later team of the same name
// from inheriting the application.
type TeamRef struct{ Team, RoleID string }

// TagValue returns the value of RunByTag.
func (r TeamRef) TagValue() string { return r.Team + "/" + r.RoleID }

// TeamOf returns the team that an application's tags name, or the zero value. That team may have been deleted.
// Like a policy, it ignores the case of the tag's key.
func TeamOf[T any](tags []T, pair func(T) (key, value string)) TeamRef {
	for _, tag := range tags {
		key, value := pair(tag)
		team, roleID, ok := strings.Cut(value, "/")
		if ok && strings.EqualFold(key, RunByTag) {
			return TeamRef{Team: team, RoleID: roleID}
		}
	}
	return TeamRef{}
}
