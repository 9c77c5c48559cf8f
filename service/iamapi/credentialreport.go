package iamapi

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

// credentialReportOps returns the credential report operations. The report is generated when it is
// fetched, so any node can serve it, and GenerateCredentialReport has nothing to start.
func credentialReportOps() []*service.Operation {
	return []*service.Operation{
		iamOp("GenerateCredentialReport", service.Op[wire.GenerateCredentialReportRequest, wire.GenerateCredentialReportResponse]{
			Read: func(_ context.Context, r *service.Request, _ *wire.GenerateCredentialReportRequest) (*wire.GenerateCredentialReportResponse, error) {
				if _, more := r.View.Identities(r.Principal.Account, fsm.KindUser, "", maxReported); more {
					return nil, &awstypes.Error{
						Code: awstypes.CodeEntityLimitExceeded, Message: fmt.Sprint("Cannot exceed quota for UsersPerCredentialReport: ", maxReported),
					}
				}
				return &wire.GenerateCredentialReportResponse{State: "COMPLETE"}, nil
			},
		}),
		iamOp("GetCredentialReport", service.Op[wire.GetCredentialReportRequest, wire.GetCredentialReportResponse]{Read: getCredentialReport}),
	}
}

// maxReported limits the users in a credential report, so that one call cannot exhaust a node's
// memory. It equals AWS's quota of users per account (AWS IAM: "IAM and AWS STS quotas").
const maxReported = 5000

// The columns of a credential report (AWS IAM: "Generate credential reports").
const reportColumns = "user,arn,user_creation_time,password_enabled,password_last_used,password_last_changed,password_next_rotation,mfa_active," +
	"access_key_1_active,access_key_1_last_rotated,access_key_1_last_used_date,access_key_1_last_used_region,access_key_1_last_used_service," +
	"access_key_2_active,access_key_2_last_rotated,access_key_2_last_used_date,access_key_2_last_used_region,access_key_2_last_used_service," +
	"cert_1_active,cert_1_last_rotated,cert_2_active,cert_2_last_rotated"

func getCredentialReport(ctx context.Context, r *service.Request, _ *wire.GetCredentialReportRequest) (*wire.GetCredentialReportResponse, error) {
	if err := r.UseSlowPool(ctx); err != nil {
		return nil, err
	}
	users, more := r.View.Identities(r.Principal.Account, fsm.KindUser, "", maxReported)
	if more {
		return nil, &awstypes.Error{Code: awstypes.CodeReportNotPresent, Message: "No report is present."}
	}
	var text bytes.Buffer
	rows := [][]string{strings.Split(reportColumns, ","), rootReported(r)}
	for _, i := range users {
		rows = append(rows,
			reported(r, i.Name, i.ARN(), i.Created, [3]string{notUsed, notUsed, notUsed}, r.View.AccessKeys(i.Account, awstypes.PrincipalUser, i.ID)))
	}
	if err := safetext.CSV(&text, rows...); err != nil {
		return nil, fmt.Errorf("writing a credential report: %w", err)
	}
	return &wire.GetCredentialReportResponse{
		Content: bytes.TrimSuffix(text.Bytes(), []byte("\n")), ReportFormat: "text/csv", GeneratedTime: at(r.Now),
	}, nil
}

// rootReported returns the report row of the root user. It has no password, like the root user of
// an account that AWS Organizations created. Scanners such as Prowler parse its last use as a date
// unless that is no_information.
func rootReported(r *service.Request) []string {
	account := r.Principal.Account
	created := int64(0)
	if a, ok := r.View.Account(account); ok {
		created = a.Created
	}
	const never = "not_supported"
	keys := r.View.AccessKeys(account, awstypes.PrincipalRoot, account)
	return reported(r, "<root_account>", awstypes.RootPrincipal(account, "").ARN, created, [3]string{"no_information", notUsed, never}, keys)
}

// reported returns the report row of a user, who has no password, MFA device or certificate.
// passwords holds the columns for the password's last use, last change and next rotation.
func reported(r *service.Request, name, arn string, created int64, passwords [3]string, keys []*fsm.AccessKey) []string {
	const no = "false"
	row := append([]string{name, arn, reportTime(created), no}, append(passwords[:], no)...)
	for n := range 2 {
		if n >= len(keys) {
			row = append(row, no, notUsed, notUsed, notUsed, notUsed)
			continue
		}
		k := keys[n]
		row = append(row, fmt.Sprint(k.Status == fsm.StatusActive), reportTime(k.Created))
		if u := r.LastSigned(k.ID); u != nil {
			row = append(row, reportTime(u.Time), u.Region, u.Service)
		} else {
			row = append(row, notUsed, notUsed, notUsed)
		}
	}
	return append(row, no, notUsed, no, notUsed)
}

func reportTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
