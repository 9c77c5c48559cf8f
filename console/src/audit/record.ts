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
  userIdentity?: Partial<Record<'type' | 'arn' | 'accountId' | 'accessKeyId' | 'userName' | 'invokedBy', string>>;
  serviceEventDetails?: { reason?: string };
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
  return who.arn ?? who.invokedBy ?? who.userName ?? who.accountId ?? who.type ?? 'Unknown';
}
