// These translate what the column Resource shows, which is the end of an ARN, into what the server searches by.
import type { Session } from '../session/context';

export const keyTerm = (text: string) => text.replace(/^key\/(?=mrk-[\da-f]{32}$|[\da-f-]{36}$)/, '');

export const secretTerm = (text?: string) => text?.replace(/^secret:/, '');

/** The types of the resources that are found by the last part of their ARN. */
const namedByLastPart = /^(key|object|kmip-client|user|group|role|assumed-role|policy)\//;

/** Returns the names of which an event must have one, the likeliest first. */
export function resourceTerms(text: string, { region, identity }: Session): string[] {
  const secretArn = `arn:aws:secretsmanager:${region}:${identity.account}:secret:${secretTerm(text)}`;
  if (text.startsWith('secret:')) return [secretArn];
  if (text.startsWith('parameter/')) return [text.replace('parameter', ''), text];
  if (namedByLastPart.test(text)) return [text.replace(/.*\/(?=.)/, ''), text];
  return /^[^:]+-[A-Za-z\d]{6}$/.test(text) ? [text, secretArn] : [text];
}
