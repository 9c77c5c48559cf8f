package ssmapi

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

const defaultTierSetting = "/ssm/parameter-store/default-parameter-tier"

// settingValues has the values of each service setting. The first is the default.
var settingValues = map[string][]string{
	defaultTierSetting: {tierStandard, tierAdvanced, tierIntelligent},
	"/ssm/parameter-store/high-throughput-enabled": {"false", "true"},
}

var errNoSetting = refusal("ServiceSettingNotFound", "The specified service setting wasn't found. Only the settings "+
	"/ssm/parameter-store/default-parameter-tier and /ssm/parameter-store/high-throughput-enabled are supported.")

// findSetting finds a setting by its ID or its ARN. The Record is the ID.
func findSetting(r *service.Request, text string) service.Resource {
	arn, _ := awstypes.ParseARN(text)
	id, isARN := resourceIn(arn, "servicesetting")
	if !isARN {
		id = text
		arn = awstypes.ARN{Partition: awstypes.Partition, Service: wire.ServiceName, Region: r.Region, Account: r.Principal.Account,
			Resource: "servicesetting/" + strings.TrimPrefix(id, "/")}
	}
	return service.Resource{ARN: arn.String(), Missing: settingValues[id] == nil || arn.Region != r.Region, Record: id}
}

func settingID(r *service.Request) string { return r.Resource.Record.(string) }

// defaultSetting returns a setting of the caller's account that was never changed.
func defaultSetting(r *service.Request, id string) fsm.ParameterSetting {
	return fsm.ParameterSetting{Account: r.Principal.Account, Region: r.Region, ID: id, Value: settingValues[id][0]}
}

func currentSetting(r *service.Request, id string) fsm.ParameterSetting {
	if s, ok := r.View.ParameterSetting(r.Principal.Account, r.Region, id); ok {
		return *s
	}
	return defaultSetting(r, id)
}

func showSetting(r *service.Request, s fsm.ParameterSetting) *wire.ServiceSetting {
	status := "Customized"
	if s.ModIndex == 0 {
		account, _ := r.View.Account(s.Account)
		status, s.Modified = "Default", account.Created
	}
	return &wire.ServiceSetting{
		SettingId: &s.ID, SettingValue: &s.Value, LastModifiedDate: new(time.UnixMilli(s.Modified)),
		LastModifiedUser: optional(s.ModifiedBy), ARN: new(r.Resource.ARN), Status: &status,
	}
}

func getSetting(_ context.Context, r *service.Request, _ *wire.GetServiceSettingRequest) (*wire.GetServiceSettingResult, error) {
	return &wire.GetServiceSettingResult{ServiceSetting: showSetting(r, currentSetting(r, settingID(r)))}, nil
}

func updateSetting(_ context.Context, r *service.Request, in *wire.UpdateServiceSettingRequest) (fsm.Args, *wire.UpdateServiceSettingResult, error) {
	s := defaultSetting(r, settingID(r))
	if values := settingValues[s.ID]; !slices.Contains(values, in.SettingValue) {
		return nil, nil, invalid("The value of the setting " + s.ID + " must be one of: " + strings.Join(values, ", ") + ".")
	}
	if err := r.CheckRegionQuota(r.Region); err != nil {
		return nil, nil, err
	}
	s.Value, s.Modified, s.ModifiedBy = in.SettingValue, r.Now, r.Principal.ARN
	return fsm.SetParameterSetting{Setting: s}, new(wire.UpdateServiceSettingResult), nil
}

func resetSetting(_ context.Context, r *service.Request, _ *wire.ResetServiceSettingRequest) (fsm.Args, *wire.ResetServiceSettingResult, error) {
	s := defaultSetting(r, settingID(r))
	out := &wire.ResetServiceSettingResult{ServiceSetting: showSetting(r, s)}
	s.Value = ""
	return fsm.SetParameterSetting{Setting: s}, out, nil
}
