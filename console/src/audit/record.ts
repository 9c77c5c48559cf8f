/** Whom the cluster verified: a subject of an identity provider, or the IAM user who began a chain of roles. */
export interface VerifiedPerson extends Partial<
  Record<'issuer' | 'subject' | 'email' | 'arn' | 'userId' | 'userName', string>
> {
  accountId: string;
}

/** The members of an audit record that the console shows. Records have CloudTrail's format. */
export interface AuditRecord {
  eventID: string;
  eventTime: string;
  eventName: string;
  eventSource: string;
  awsRegion: string;
  recipientAccountId?: string;
  requestID?: string;
  sourceIPAddress?: string;
  userAgent?: string;
  readOnly?: boolean;
  errorCode?: string;
  errorMessage?: string;
  userIdentity?: Partial<Record<'type' | 'arn' | 'accountId' | 'accessKeyId' | 'userName' | 'invokedBy', string>> & {
    kmsdPerson?: VerifiedPerson;
    sessionContext?: { sessionIssuer?: { arn?: string } };
  };
  serviceEventDetails?: { reason?: string; versionId?: string };
  resources?: { ARN?: string }[];
}

export interface AuditEvent extends AuditRecord {
  /** The record as it was written. */
  text: string;
  /** What the call was about: ARNs, or names where the record has none. */
  subjects: string[];
  /** By key ARN. */
  aliases?: Record<string, string>;
}

export function parseEvent(text: string, names: string[] = []): AuditEvent {
  const record = JSON.parse(text) as AuditRecord;
  const arns = (record.resources ?? []).flatMap(({ ARN }) => ARN ?? []);
  return { ...record, text, subjects: arns.length > 0 ? arns : names };
}

export function wasDenied({ errorCode }: AuditRecord): boolean {
  return errorCode === 'AccessDenied' || errorCode === 'AccessDeniedException';
}

/** Returns the caller's ARN, or else what the record says instead: a service, an account or a name. */
export function callerOf({ userIdentity: who = {} }: AuditRecord): string {
  if (who.type === 'AWSAccount' && who.accountId) return who.accountId;
  return who.arn ?? who.invokedBy ?? who.userName ?? who.accountId ?? who.type ?? 'Unknown';
}

/** These events report a failure without an error code. The server has the same list in audit/search/outcome.go. */
const failureEvents = ['RotationFailed', 'RotationAbandoned', 'TestRotationFailed'];

export function reportsFailure({ eventName }: AuditRecord): boolean {
  return failureEvents.includes(eventName);
}

const serviceTitles = new Map([
  ['secretsmanager.amazonaws.com', 'Secrets Manager'],
  ['ssm.amazonaws.com', 'Parameter Store'],
]);

/** Returns the service that made the call on the caller's behalf, if any. */
export function viaService(event: AuditRecord): string | undefined {
  const service = event.userIdentity?.invokedBy;
  if (!service || service === callerOf(event)) return undefined;
  return serviceTitles.get(service) ?? service;
}
