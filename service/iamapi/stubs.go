package iamapi

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

// stubOps returns the operations that clients call for features that kmsd does not have: passwords,
// MFA devices, certificates, SSH keys and organizations. They respond as AWS does when there are no
// such resources.
func stubOps() []*service.Operation {
	return []*service.Operation{
		emptyUserList("ListMFADevices", func(in *wire.ListMFADevicesRequest) *string { return in.UserName },
			wire.ListMFADevicesResponse{IsTruncated: new(false)}),
		emptyUserList("ListSSHPublicKeys", func(in *wire.ListSSHPublicKeysRequest) *string { return in.UserName },
			wire.ListSSHPublicKeysResponse{IsTruncated: new(false)}),
		emptyUserList("ListSigningCertificates", func(in *wire.ListSigningCertificatesRequest) *string { return in.UserName },
			wire.ListSigningCertificatesResponse{IsTruncated: new(false)}),
		emptyUserList("ListServiceSpecificCredentials", func(in *wire.ListServiceSpecificCredentialsRequest) *string { return in.UserName },
			wire.ListServiceSpecificCredentialsResponse{IsTruncated: new(false)}),
		iamOp("ListVirtualMFADevices", service.Op[wire.ListVirtualMFADevicesRequest, wire.ListVirtualMFADevicesResponse]{
			On: onAll("mfa", func(*wire.ListVirtualMFADevicesRequest) *string { return nil }),
			Read: func(context.Context, *service.Request, *wire.ListVirtualMFADevicesRequest) (*wire.ListVirtualMFADevicesResponse, error) {
				return &wire.ListVirtualMFADevicesResponse{IsTruncated: new(false)}, nil
			},
		}),
		iamOp("GetMFADevice", service.Op[wire.GetMFADeviceRequest, wire.GetMFADeviceResponse]{
			On: onUserOrCaller(func(in *wire.GetMFADeviceRequest) *string { return in.UserName }),
			Params: func(in *wire.GetMFADeviceRequest, p *audit.Params) {
				p.String("serialNumber", in.SerialNumber)
				p.OptString("userName", in.UserName)
			},
			Read: noSuchEntityHandler[wire.GetMFADeviceRequest, wire.GetMFADeviceResponse](
				noMFADevice(func(in *wire.GetMFADeviceRequest) string { return in.SerialNumber })),
		}),
		missingResourceOp[wire.ListMFADeviceTagsRequest, wire.ListMFADeviceTagsResponse]("ListMFADeviceTags", "serialNumber",
			func(in *wire.ListMFADeviceTagsRequest) string { return in.SerialNumber },
			noMFADevice(func(in *wire.ListMFADeviceTagsRequest) string { return in.SerialNumber })),
		iamOp("ListServerCertificates", service.Op[wire.ListServerCertificatesRequest, wire.ListServerCertificatesResponse]{
			Params: func(in *wire.ListServerCertificatesRequest, p *audit.Params) {
				p.OptString("pathPrefix", in.PathPrefix)
				pager{marker: in.Marker, maxItems: in.MaxItems}.record(p)
			},
			Read: func(context.Context, *service.Request, *wire.ListServerCertificatesRequest) (*wire.ListServerCertificatesResponse, error) {
				return &wire.ListServerCertificatesResponse{IsTruncated: new(false)}, nil
			},
		}),
		iamOp("GetServerCertificate", service.Op[wire.GetServerCertificateRequest, wire.GetServerCertificateResponse]{
			On: func(r *service.Request, in *wire.GetServerCertificateRequest) service.Resource {
				arn := "arn:" + awstypes.Partition + ":iam::" + r.Principal.Account + ":server-certificate/" + in.ServerCertificateName
				return service.Resource{ARN: arn, Missing: true}
			},
			Params: named("serverCertificateName", func(in *wire.GetServerCertificateRequest) string { return in.ServerCertificateName }),
			Read: noSuchEntityHandler[wire.GetServerCertificateRequest, wire.GetServerCertificateResponse](func(in *wire.GetServerCertificateRequest) string {
				return "The Server Certificate with name " + in.ServerCertificateName + " cannot be found."
			}),
		}),
		iamOp("GetOrganizationsAccessReport", service.Op[wire.GetOrganizationsAccessReportRequest, wire.GetOrganizationsAccessReportResponse]{
			Params: named("jobId", func(in *wire.GetOrganizationsAccessReportRequest) string { return in.JobId }),
			Read: noSuchEntityHandler[wire.GetOrganizationsAccessReportRequest, wire.GetOrganizationsAccessReportResponse](
				func(in *wire.GetOrganizationsAccessReportRequest) string {
					return "The job " + in.JobId + " cannot be found."
				}),
		}),
		iamOp("GetLoginProfile", service.Op[wire.GetLoginProfileRequest, wire.GetLoginProfileResponse]{
			On:     onUserOrCaller(func(in *wire.GetLoginProfileRequest) *string { return in.UserName }),
			Params: func(in *wire.GetLoginProfileRequest, p *audit.Params) { p.OptString("userName", in.UserName) },
			Read: func(_ context.Context, r *service.Request, in *wire.GetLoginProfileRequest) (*wire.GetLoginProfileResponse, error) {
				return nil, noLoginProfile(r, in.UserName)
			},
		}),
		iamOp("DeleteLoginProfile", service.Op[wire.DeleteLoginProfileRequest, service.None]{
			On:     onUserOrCaller(func(in *wire.DeleteLoginProfileRequest) *string { return in.UserName }),
			Params: func(in *wire.DeleteLoginProfileRequest, p *audit.Params) { p.OptString("userName", in.UserName) },
			Write: func(_ context.Context, r *service.Request, in *wire.DeleteLoginProfileRequest) (fsm.Args, *service.None, error) {
				return nil, nil, noLoginProfile(r, in.UserName)
			},
		}),
	}
}

// emptyUserList describes an operation that lists a kind of resource that no user has.
func emptyUserList[In, Out any](name string, user func(*In) *string, none Out) *service.Operation {
	return iamOp(name, service.Op[In, Out]{
		On:     onUserOrCaller(user),
		Params: func(in *In, p *audit.Params) { p.OptString("userName", user(in)) },
		Read: func(_ context.Context, r *service.Request, in *In) (*Out, error) {
			if _, err := userOrCaller(r, user(in)); err != nil {
				return nil, err
			}
			return &none, nil
		},
	})
}

// missingResourceOp describes an operation on a resource that is identified by an ARN parameter and
// never exists.
func missingResourceOp[In, Out any](name, param string, arn, message func(*In) string) *service.Operation {
	return iamOp(name, service.Op[In, Out]{
		On: func(r *service.Request, in *In) service.Resource {
			return service.Resource{ARN: arn(in), Missing: true}
		},
		Params: named(param, arn),
		Read:   noSuchEntityHandler[In, Out](message),
	})
}

// noSuchEntityHandler returns a handler that always fails with NoSuchEntity.
func noSuchEntityHandler[In, Out any](message func(*In) string) func(context.Context, *service.Request, *In) (*Out, error) {
	return func(_ context.Context, _ *service.Request, in *In) (*Out, error) { return nil, noSuch(message(in)) }
}

func noMFADevice[In any](serial func(*In) string) func(*In) string {
	return func(in *In) string { return "VirtualMFADevice with serial number " + serial(in) + " doesn't exist." }
}

func noLoginProfile(r *service.Request, name *string) error {
	i, err := userOrCaller(r, name)
	if err != nil {
		return err
	}
	shown := "root"
	if i != nil {
		shown = i.Name
	}
	return noSuch("Login Profile for User " + shown + " cannot be found.")
}
