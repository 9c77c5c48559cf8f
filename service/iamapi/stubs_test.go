package iamapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestAbsentFeatures(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "bob")
	alice, _ := s.NewUser(t, testkit.Account, "alice")
	const none = "NoSuchEntity: Login Profile for User bob cannot be found."
	for _, c := range []struct{ op, want, resource string }{
		{"ListMFADevices", "<ListMFADevicesResult><MFADevices></MFADevices>" + truncated + "</ListMFADevicesResult>", "user bob"},
		{"ListSSHPublicKeys", "<ListSSHPublicKeysResult><SSHPublicKeys></SSHPublicKeys>" + truncated + "</ListSSHPublicKeysResult>", "user bob"},
		{"ListSigningCertificates", "<ListSigningCertificatesResult><Certificates></Certificates>" + truncated + "</ListSigningCertificatesResult>", "user bob"},
		{"ListServiceSpecificCredentials", "<ListServiceSpecificCredentialsResult><ServiceSpecificCredentials></ServiceSpecificCredentials>" + truncated + "</ListServiceSpecificCredentialsResult>", "user bob"},
		{"GetLoginProfile", none, "user bob"},
		{"DeleteLoginProfile", none, "user bob"},
		{"ListVirtualMFADevices", "<ListVirtualMFADevicesResult><VirtualMFADevices></VirtualMFADevices>" + truncated + "</ListVirtualMFADevicesResult>", "arn:aws:iam::111122223333:mfa/"},
		{"ListAccountAliases", "<ListAccountAliasesResult><AccountAliases></AccountAliases>" + truncated + "</ListAccountAliasesResult>", "*"},
	} {
		walk(t, s, []step{{c.op, p("UserName", "bob"), c.want}})
		if strings.HasPrefix(c.resource, "user") {
			walk(t, s, []step{{c.op, p("UserName", "nobody"), "NoSuchEntity: The user with name nobody cannot be found."}})
		}
		refused := "AccessDeniedException: User: arn:aws:iam::111122223333:user/alice is not authorized to perform: iam:" + c.op + " on resource: " + c.resource +
			" because no identity-based policy allows the iam:" + c.op + " action"
		if got := ask(t, s, alice, c.op, "UserName", "bob"); got != refused {
			t.Errorf("%s:\ngot  %s\nwant %s", c.op, got, refused)
		}
	}
	const (
		device = "arn:aws:iam::111122223333:mfa/phone"
		job    = "examplef-1305-c245-eba4-71fe298bcda7"
	)
	for _, c := range []struct {
		step
		resource string
	}{
		{step{"GetMFADevice", p("SerialNumber", device, "UserName", "bob"), "NoSuchEntity: VirtualMFADevice with serial number " + device + " doesn't exist."}, "user bob"},
		{step{"ListMFADeviceTags", p("SerialNumber", device), "NoSuchEntity: VirtualMFADevice with serial number " + device + " doesn't exist."}, device},
		{step{"ListServerCertificates", nil, "<ListServerCertificatesResult><ServerCertificateMetadataList></ServerCertificateMetadataList>" + truncated + "</ListServerCertificatesResult>"}, "*"},
		{step{"GetServerCertificate", p("ServerCertificateName", "web"), "NoSuchEntity: The Server Certificate with name web cannot be found."}, "arn:aws:iam::111122223333:server-certificate/web"},
		{step{"GetOrganizationsAccessReport", p("JobId", job), "NoSuchEntity: The job " + job + " cannot be found."}, "*"},
	} {
		walk(t, s, []step{c.step})
		if got := ask(t, s, alice, c.op, c.params...); !strings.Contains(got, "is not authorized to perform: iam:"+c.op+" on resource: "+c.resource+" because") {
			t.Errorf("%s without the permission: got %s", c.op, got)
		}
	}
}
